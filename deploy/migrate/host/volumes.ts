// Runs the steps that copy a volume between this host's dockerd and tsswarm.

import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import type { AgentComponents, DockerCopies } from "../../../agent/index.ts";
import { invalid, preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import {
  type CopyDockerVolumeRequest,
  CopyDockerVolumeResponse,
  CopyDockerVolumeRequest_Step as Step,
} from "../../../proto/gen/migrate.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { callDockerd } from "./dockerd.ts";

interface Deps {
  readonly components: Pick<AgentComponents, "volumeReporter">;
  readonly copies: DockerCopies;
  readonly socket: string;
}

interface DockerVolume {
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly Options?: Readonly<Record<string, string>> | null;
}

type Handler = (request: CopyDockerVolumeRequest, context: CallContext) => Promise<CopyDockerVolumeResponse>;

export function volumeHandler(deps: Deps): Handler {
  // The step of a command that was killed may still be ending.
  const lock = new KeyedLock();
  return async (request, { signal }) => {
    checkVolumeName(request.name);
    if (!/^[a-z0-9]{0,64}$/.test(request.attemptId)) throw invalid("invalid attempt ID");
    return CopyDockerVolumeResponse.create(await lock.run(request.name, () => runStep(deps, request, signal)));
  };
}

async function runStep(
  { components, copies, socket }: Deps,
  request: CopyDockerVolumeRequest,
  signal: AbortSignal,
): Promise<Partial<CopyDockerVolumeResponse>> {
  const { attemptId, labels, name, step, toDocker } = request;
  const finding = dockerDirOf(socket, request, signal);
  const dockerDir = await (step === Step.DISCARD ? finding.catch(unlessCode("NotFound")) : finding);
  if (dockerDir === undefined) return {};
  const copy = { name, dockerDir, toDocker };
  if (step === Step.MEASURE) {
    const { bytes, entries } = await copies.measure(copy, signal);
    return { sizeBytes: bytes, entries };
  }
  if (step === Step.PRECOPY) await copies.precopy(copy, signal);
  else if (step === Step.FINAL) await copies.finish(copy, signal);
  else if (step === Step.DISCARD) await copies.discard(copy);
  else if (toDocker) {
    const retained = join(dirname(dockerDir), `before-${attemptId}`);
    await copies.installInDocker(copy, retained);
    return { retainedPath: existsSync(retained) ? retained : "" };
  } else {
    await copies.installHere(copy, labels, signal);
    await components.volumeReporter.flush(signal);
  }
  return {};
}

/** Creates the volume if it is the target, because the data may have moved to this node under tsswarm. */
async function dockerDirOf(
  socket: string,
  { labels, name, step, toDocker }: CopyDockerVolumeRequest,
  signal: AbortSignal,
): Promise<string> {
  const call =
    toDocker && step !== Step.DISCARD
      ? { route: "POST /volumes/create", json: JSON.stringify({ Name: name, Labels: labels }) }
      : { route: "GET /volumes/{ref}", ref: name };
  const { Driver, Mountpoint, Options } = (await json(await callDockerd(socket, call, signal))) as DockerVolume;
  if (Driver === "local" && Options?.["device"] === undefined) return Mountpoint;
  throw preconditionError(`Docker's volume ${name} is not a plain directory on this node`);
}
