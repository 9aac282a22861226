// Runs a build in the daemon like buildx. One connection starts and follows the build, and the daemon calls back on a
// second one.

import { setTimeout as sleep } from "node:timers/promises";
import { causedBy } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { GrpcClient } from "../../../proto/buildkit/client.ts";
import { CONTROL } from "../../../proto/buildkit/methods.ts";
import { serveGrpc } from "../../../proto/buildkit/server.ts";
import { GrpcError } from "../../../proto/buildkit/error.ts";
import type { SolveRequest } from "../../../proto/gen/buildkit.ts";
import type { BuildJob } from "../../../proto/model/image/build-job.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { Context } from "../context.ts";
import { openSources } from "./files/sources.ts";
import { Display, type Mode } from "./progress/display.ts";
import { requestOf } from "./request.ts";
import { outputHandlers, sessionHandlers } from "./session.ts";
import { secretsWithKnownHosts, sshHandlers } from "./ssh.ts";
import type { Output } from "./values.ts";

/** The progress stream ends with the build, unless the build was rejected before it started. */
const LAST_PROGRESS_MS = 5_000;

export interface BuildResult {
  /** Empty if the output is not an image. */
  readonly imageId: string;
  readonly exported: Readonly<Record<string, string>>;
  readonly warnings: number;
}

/** Displays progress and the details of a failure. The caller prints the error message. */
export async function solve(
  context: Context,
  job: BuildJob,
  { mode, output }: { readonly mode: Mode; readonly output: Output },
): Promise<BuildResult> {
  using held = new DisposableStack();
  const request = await requestOf(context, job, output);
  const sources = await openSources(context, job);
  if (sources.archive !== undefined) held.defer(() => context.stdin.destroy());
  const handlers = [
    ...sessionHandlers(context, sources, secretsWithKnownHosts(context, job)),
    ...outputHandlers(context, output),
    ...(await sshHandlers(context, job.ssh ?? [], held)),
  ];
  const builds = await context.builds();
  const id = newId(systemRandom);
  const session = await builds.openSession({ id, sharedKey: sources.sharedKey });
  held.defer(() => session.destroy());
  void serveGrpc(session, handlers);
  const client = new GrpcClient(await builds.openControl());
  held.defer(() => client.close());
  // A host that loses power closes no connection.
  if (await context.isRemote()) client.keepAlive(context.clock);
  const options = { ...request.options, ...sources.options };
  return await follow(
    client,
    { ...request, options, ref: id, session: id },
    new Display(context, mode),
    context.signal,
  );
}

async function follow(
  client: GrpcClient,
  request: SolveRequest,
  display: Display,
  signal: AbortSignal,
): Promise<BuildResult> {
  const watch = async (): Promise<void> => {
    for await (const update of client.stream(CONTROL.status, { name: request.ref }, { signal }))
      await display.show(update);
  };
  // If the progress stream fails, the build fails too and reports the error.
  const watched = watch().catch(() => undefined);
  try {
    const { exported } = await client.unary(CONTROL.solve, request, { signal });
    await watched;
    display.end();
    return { imageId: exported["containerimage.config.digest"] ?? "", exported, warnings: display.warnings };
  } catch (error) {
    await Promise.race([watched, sleep(LAST_PROGRESS_MS, undefined, { ref: false })]);
    display.end(error instanceof GrpcError ? error.excerpt : undefined);
    signal.throwIfAborted();
    throw causedBy(error, "FailedPrecondition", "failed to solve");
  }
}
