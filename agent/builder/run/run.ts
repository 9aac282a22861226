// Executes a RUN step in a container on top of the current layers, and packs its changes as a new layer.

import type { IdMap } from "../../../native/index.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { reasonFields } from "../../../proto/base/reason.ts";
import { truncate } from "../../../proto/base/text.ts";
import { ContainerConfig } from "../../../proto/gen/containers.ts";
import { Mount_Type } from "../../../proto/gen/specs.ts";
import { USERNS_HOST, USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { logFailure } from "../../engine/errors.ts";
import { longId } from "../../engine/deps.ts";
import type { EngineContainer } from "../../engine/types.ts";
import { type Platform, platformText } from "../../image/platform.ts";
import { mountNamespace } from "../cache/keys.ts";
import type { Job } from "../job.ts";
import { PROXY_ARG } from "../plan/args.ts";
import type { Run } from "../plan/types.ts";
import type { StepReporter } from "../progress.ts";
import type { BuildRequest, LayerTar, LayerBase, RunOptions, SelectedPath } from "../types.ts";
import { withCacheLocks } from "./cache-mounts.ts";
import { type Mounted, mountAll } from "./mounts.ts";
import { METADATA_ENTITLEMENT } from "../../../proto/model/network/metadata.ts";

/** Fixed, as in BuildKit, because the hostname ends up in files. */
const HOSTNAME = "buildkitsandbox";
const COMMAND_SHOWN_MAX = 2_000;

interface RunRequest {
  readonly run: Run;
  readonly inputs: readonly SelectedPath[];
  readonly onto: LayerBase;
  /** The platform of the stage's programs. */
  readonly platform: Platform;
  readonly shown: StepReporter;
}

export async function* runStep(job: Job, { inputs, onto, platform, run, shown }: RunRequest): LayerTar {
  const { engine, random, request, signal, workers } = job;
  await using held = new AsyncDisposableStack();
  const idMap = idMapOf(job, run);
  const mounted = await mountAll(job, { mounts: run.mounts, inputs, held, idMap });
  const layers = onto.layers.length > 0 ? onto.layers : [await job.newDirectory()];
  const proxies = [...(request.args ?? [])]
    .filter(([name]) => PROXY_ARG.test(name))
    .flatMap(([name, value]) => [`${name.toUpperCase()}=${value}`, `${name.toLowerCase()}=${value}`]);
  const image = {
    id: `sha256:${longId(random)}`,
    layers,
    config: { config: { Env: [...proxies, ...run.env, ...mounted.env] } },
  };
  held.use(engine.lend(image));
  const container = await engine.create(
    { name: "", owner: "build", config: configOf(job, { run, mounted, image: image.id }) },
    signal,
  );
  const failed = logFailure(job, { id: container.id, what: "remove a build container" });
  held.defer(() => container.remove({ force: true, volumes: true }).catch(failed));
  shown.running(container.id);
  const explain = (error: SwarmError): string => withEmulatorHint(error, { platform, host: job.hostPlatform });
  await withCacheLocks(job, run.mounts, () => runToEnd(container, { explain, held, run, shown }, signal));
  const mountPoints = mounted.mounts.map(({ target }) => target);
  const step = { dir: container.view().dir, layers, mountPoints, latestS: onto.epochS };
  for await (const chunk of workers.run("packStep", step)) {
    signal.throwIfAborted();
    if (chunk.length > 0) yield chunk;
  }
}

/** A Dockerfile gets access to the host only if the user grants the entitlement. */
export function checkAllowed(
  { isInsecure, network }: Run,
  { entitlements = [], network: usual }: RunOptions = {},
): void {
  const needed = { "network.host": network === "host" && usual !== "host", "security.insecure": isInsecure };
  for (const [name, isNeeded] of Object.entries(needed))
    if (isNeeded && !entitlements.includes(name))
      throw new SwarmError("PermissionDenied", `${name} is not allowed; build with --allow ${name}`);
}

/**
 * Returns the build options that are part of a RUN's cache key. As in BuildKit, the addresses of extra hosts are not.
 */
export function runCacheInputs(run: Run, request: BuildRequest): readonly unknown[] {
  const { hosts = [], network = "", shmBytes = 0, ulimits = [] } = request.run ?? {};
  const mode = run.network === "default" && ["none", "host"].includes(network) ? network : run.network;
  return [
    mode,
    hostnameOf(request),
    hosts.map(({ name }) => name).sort(),
    shmBytes,
    ulimits.map(({ hard, name, soft }) => `${name}=${soft}:${hard}`).sort(),
    // The result may depend on what was in the mount.
    ...(run.mounts.some(({ kind }) => kind === "cache") ? mountNamespace(request) : []),
  ];
}

function usernsModeOf({ restriction }: BuildRequest, { isInsecure }: Run): string {
  if (restriction?.requiresUserns === true) return USERNS_PRIVATE;
  // The entitlement security.insecure grants the host's root.
  return isInsecure ? USERNS_HOST : "";
}

function idMapOf({ engine, request }: Job, run: Run): IdMap | undefined {
  try {
    return engine.idMapFor(usernsModeOf(request, run));
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
    throw new SwarmError(
      "FailedPrecondition",
      "the user's RUN steps must run in a user namespace, which this manager cannot create: " +
        'build on another manager, or ask an admin to run "tsswarm doctor" on this one',
      { cause: error },
    );
  }
}

function hostnameOf({ args }: BuildRequest): string {
  return args?.get("BUILDKIT_SANDBOX_HOSTNAME") ?? HOSTNAME;
}

function configOf(
  { request }: Job,
  {
    image,
    mounted: { idmapped, mounts },
    run,
  }: { readonly run: Run; readonly mounted: Mounted; readonly image: string },
): ContainerConfig {
  const {
    cgroupParent = "",
    hosts = [],
    memoryBytes = 0,
    network = "",
    shmBytes = 0,
    ulimits = [],
  } = request.run ?? {};
  const lines: readonly string[] = hosts.map(({ address, name }) => `${address} ${name}`);
  const tmpfs = mounts.filter(({ type }) => type === Mount_Type.TMPFS);
  return ContainerConfig.create({
    container: {
      image,
      mounts,
      ulimits,
      args: run.words,
      user: run.user,
      dir: run.dir,
      logDriver: "none",
      hostname: hostnameOf(request),
      hosts: lines,
      usernsMode: usernsModeOf(request, run),
      allowMetadata: request.run?.entitlements?.includes(METADATA_ENTITLEMENT),
    },
    limits: { memoryBytes, nanoCpus: request.restriction?.share?.nanoCpus ?? 0 },
    options: {
      cgroupParent,
      shmBytes,
      privileged: run.isInsecure,
      idmappedBinds: idmapped,
      tmpfsOptions: Object.fromEntries(tmpfs.map(({ target }) => [target, "exec"])),
    },
    networkMode: run.network === "default" ? network : run.network,
  });
}

async function runToEnd(
  container: EngineContainer,
  {
    explain,
    held,
    run,
    shown,
  }: Pick<RunRequest, "run" | "shown"> & {
    readonly held: AsyncDisposableStack;
    readonly explain: (error: SwarmError) => string;
  },
  signal: AbortSignal,
): Promise<void> {
  const attached = await container.attach({ stdin: false }, signal);
  const pass = async (stream: "stdout" | "stderr"): Promise<void> => {
    for await (const bytes of attached[stream]) await shown.log(stream, bytes as Buffer);
  };
  try {
    await container.start().catch((error: unknown) => {
      throw isSwarmError(error) ? failure(run, explain(error)) : error;
    });
    // Keep a prune from removing the container's files between its exit and the packing of its layer.
    const files = await container.hold(signal);
    held.defer(() => files.release());
    const [{ exitCode }] = await abortable(
      Promise.all([container.wait("not-running", signal), pass("stdout"), pass("stderr")]),
      signal,
    );
    const why = container.view().state.oomKilled ? " (out of memory)" : "";
    if (exitCode !== 0) throw failure(run, `exit code: ${exitCode}${why}`, exitCode);
  } finally {
    attached.close();
  }
}

/**
 * The kernel decides whether a foreign program runs. Without an emulator it reports a format error, and with one that
 * lacks the F flag it looks for the emulator inside the container.
 */
function withEmulatorHint(
  { details, message: why, reason }: SwarmError,
  { host, platform }: { readonly platform: Platform; readonly host: Platform },
): string {
  const errno = reasonFields(reason, "exec-failed")?.errno;
  // 126 means that the program itself exists.
  const needsEmulator = errno === "ENOEXEC" || (errno === "ENOENT" && details["exitCode"] === "126");
  if (platform.architecture === host.architecture || !needsEmulator) return why;
  return `${why}: this ${platformText(host)} node has no emulator for ${platformText(platform)}. Install qemu-user-static (binfmt_misc with the F flag), or move the step to a stage that starts with FROM --platform=$BUILDPLATFORM`;
}

function failure({ words }: Run, why: string, exitCode?: number): SwarmError {
  const whole = words.join(" ");
  const command = truncate(whole, COMMAND_SHOWN_MAX);
  const details = exitCode === undefined ? {} : { command, exitCode: String(exitCode) };
  return new SwarmError(
    "FailedPrecondition",
    `process ${JSON.stringify(command)} did not complete successfully: ${why}`,
    { details },
  );
}
