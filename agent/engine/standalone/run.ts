// One run of a standalone container, from its start or adoption to its exit. The unit's record exists from before
// creation until the exit is stored, so a container without that record is not running.

import { childSignal } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import { errorText, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import type { StoredState } from "../../../proto/gen/containers.ts";
import { ContainerStatus_Health as Health } from "../../../proto/gen/objects.ts";
import { type FoundContainer, findContainer } from "../../container/adopt.ts";
import { type HealthCheck, healthCheckOf } from "../../container/health/config.ts";
import { HealthMonitor } from "../../container/health/monitor.ts";
import { removeRecord } from "../../container/record.ts";
import { cgroupParentOf } from "../../container/spec/limits.ts";
import { ContainerUnit } from "../../container/unit.ts";
import { logFailure, execFailureCode } from "../errors.ts";
import { LOST_EXIT_CODE } from "../live/live.ts";
import type { TerminalSize } from "../types.ts";
import type { StandaloneContainer } from "./container.ts";
import { imagesOf } from "./images.ts";
import { withNetworks } from "./networks.ts";
import { checkSharedIpc, networkRequestOf, requestOf } from "./request.ts";

const NOT_STARTED_EXIT_CODE = 128;

/**
 * Resolves once the process is running. On failure, the error is stored in the container's state and all resources are
 * released.
 */
export async function beginRun(container: StandaloneContainer, size: TerminalSize | undefined): Promise<ContainerUnit> {
  const unit = unitOf(container, { existing: { kind: "none" }, record: undefined });
  try {
    await launch(container, unit, size);
    return unit;
  } catch (error) {
    container.deps.signal.throwIfAborted();
    if (unit.existing.kind === "created") await unit.release({ kind: "lost" });
    const fault = execFailureCode(error);
    const reported =
      fault !== undefined && isSwarmError(error)
        ? rewrap(error, `unable to start container process: ${error.message}`, "InvalidArgument")
        : error;
    container.note({ exitCode: fault ?? NOT_STARTED_EXIT_CODE, error: errorText(reported) });
    container.live.dismiss();
    await closeRun(container);
    throw reported;
  }
}

async function launch(
  standalone: StandaloneContainer,
  unit: ContainerUnit,
  size: TerminalSize | undefined,
): Promise<void> {
  const { live, deps } = standalone;
  const { clock, network, signal } = deps;
  // A container that an older release let join must still restart.
  if (standalone.view().state.startedAtMs === 0) checkSharedIpc(deps, standalone.stored);
  const { places: attachments } = standalone.stored.config;
  if (attachments.some((attachment) => network.nameOf(attachment.network) === undefined))
    await standalone.store(await withNetworks(deps, standalone.stored, attachments));
  const image = await imagesOf(deps, standalone.stored);
  const check = await unit.make({ ...requestOf(deps, standalone.stored), size }, image, signal);
  assert(unit.existing.kind === "created", "a created container waits at the start barrier");
  const { container } = unit.existing;
  const health = check === undefined ? Health.NONE : Health.STARTING;
  const state = { isRunning: true, startedAtMs: clock.now(), exitCode: 0, oomKilled: false, error: "", health };
  // Store the state before the process starts, but expose it only afterwards.
  await Promise.all([standalone.saveAhead(state), live.connect(container)]);
  await unit.start(signal);
  standalone.note(state);
  live.started(container);
}

/** Adopts an earlier daemon's run. Returns undefined, after storing the exit, if the run has ended. */
export async function adoptRun(container: StandaloneContainer): Promise<ContainerUnit | undefined> {
  const { network, signal } = container.deps;
  const cgroupParent = cgroupParentOf(container.stored.config.options, container.deps.cgroupParent);
  const found = await findContainer({ ...container.deps, cgroupParent }, container.id, signal);
  const { existing } = found;
  const unit = unitOf(container, found);
  if (existing.kind === "running") {
    container.live.adopted(existing.container);
    const attachRequest = {
      containerId: container.id,
      pid: existing.container.pid,
      network: networkRequestOf(container.stored),
    };
    // Not awaited, because cluster networks are known only after the node has reconnected.
    network.resume(attachRequest, signal).catch(container.logged("resume the networks of a running container"));
    return unit;
  }
  await unit.release(existing.kind === "ended" ? existing : { kind: "lost" });
  if (container.state.isRunning) container.note(endOf(container, unit));
  await closeRun(container);
  return undefined;
}

/** Runs health checks until the container has exited and released its resources. Returns the exit state. */
export async function followRun(container: StandaloneContainer, unit: ContainerUnit): Promise<Partial<StoredState>> {
  const { signal } = container.deps;
  const checking = childSignal(signal);
  const check = healthCheckOf(container.imageConfig, container.stored.config.container.healthcheck);
  if (check !== undefined) watchHealth(container, check, checking.signal);
  try {
    await unit.ended(signal);
  } catch (error) {
    // Builds do not outlive the daemon.
    if (signal.aborted && container.stored.isOfBuild) await unit.release({ kind: "lost" });
    signal.throwIfAborted();
    container.logged("get a container's exit status")(error);
    if (unit.existing.kind === "running") await unit.release({ kind: "lost" });
  } finally {
    checking.abort();
    checking.release();
    unit.close();
  }
  return endOf(container, unit);
}

/** After this, the next daemon does not need to look for a shim. */
export async function closeRun(container: StandaloneContainer): Promise<void> {
  if (await container.save()) await removeRecord(container.dir);
}

function endOf({ deps, state }: StandaloneContainer, { existing }: ContainerUnit): Partial<StoredState> {
  const exit = existing.kind === "ended" ? existing.exit : undefined;
  return {
    isRunning: false,
    exitCode: exit?.code ?? LOST_EXIT_CODE,
    oomKilled: exit?.oomKilled ?? false,
    error: exit?.failure ?? "",
    finishedAtMs: exit?.exitedAtMs ?? deps.clock.now(),
    health: state.health === Health.NONE ? Health.NONE : Health.UNHEALTHY,
  };
}

function watchHealth(container: StandaloneContainer, check: HealthCheck, signal: AbortSignal): void {
  const { id, live, deps, state } = container;
  const onChange = (health: Health): void => {
    void container.save({ health });
    live.healthChanged();
  };
  container.health = new HealthMonitor({
    check,
    clock: deps.clock,
    startedAtMs: state.startedAtMs,
    initial: state.health,
    onChange,
  });
  container.health
    .run(live.need(), signal)
    .catch(logFailure({ logger: deps.logger, signal }, { id, what: "check a container's health" }));
}

function unitOf(container: StandaloneContainer, found: Pick<FoundContainer, "existing" | "record">): ContainerUnit {
  const { id, name } = container.stored;
  return new ContainerUnit({
    ...found,
    id,
    title: name,
    deps: container.deps,
    making: container.deps.making,
    keepsFiles: true,
  });
}
