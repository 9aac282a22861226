// One run of a standalone container, from its start or adoption to its exit. The unit's record exists from before
// creation until the exit is stored, so a container without that record is not running.

import { childSignal } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import { errorText, invalid } from "../../../proto/base/errors.ts";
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
import { withNetworks } from "./networks.ts";
import { networkRequestOf, requestOf } from "./request.ts";

const NOT_STARTED_EXIT_CODE = 128;

/**
 * Resolves once the process is running. On failure, the error is stored in the container's state and all resources are
 * released.
 */
export async function beginRun(kept: StandaloneContainer, size: TerminalSize | undefined): Promise<ContainerUnit> {
  const unit = unitOf(kept, { existing: { kind: "none" }, record: undefined });
  try {
    await launch(kept, unit, size);
    return unit;
  } catch (error) {
    kept.parts.signal.throwIfAborted();
    if (unit.existing.kind === "created") await unit.release({ kind: "lost" });
    const fault = execFailureCode(error);
    const told = fault === undefined ? error : invalid(`unable to start container process: ${errorText(error)}`);
    kept.note({ exitCode: fault ?? NOT_STARTED_EXIT_CODE, error: errorText(told) });
    kept.live.dismiss();
    await closeRun(kept);
    throw told;
  }
}

async function launch(kept: StandaloneContainer, unit: ContainerUnit, size: TerminalSize | undefined): Promise<void> {
  const { live, parts } = kept;
  const { clock, network, signal } = parts;
  const { places } = kept.stored.config;
  if (places.some((place) => network.nameOf(place.network) === undefined))
    await kept.store(await withNetworks(parts, kept.stored, places));
  const image = await parts.image(kept.stored.imageId);
  const check = await unit.make({ ...requestOf(parts, kept.stored), size }, image, signal);
  assert(unit.existing.kind === "created", "a created container waits at the start barrier");
  const { container } = unit.existing;
  const health = check === undefined ? Health.NONE : Health.STARTING;
  const state = { isRunning: true, startedAtMs: clock.now(), exitCode: 0, oomKilled: false, error: "", health };
  // Store the state before the process starts, but expose it only afterwards.
  await Promise.all([kept.saveAhead(state), live.connect(container)]);
  await unit.start(signal);
  kept.note(state);
  live.started(container);
}

/** Adopts an earlier daemon's run. Returns undefined, after storing the exit, if the run has ended. */
export async function adoptRun(kept: StandaloneContainer): Promise<ContainerUnit | undefined> {
  const { network, signal } = kept.parts;
  const cgroupParent = cgroupParentOf(kept.stored.config.options, kept.parts.cgroupParent);
  const found = await findContainer({ ...kept.parts, cgroupParent }, kept.id, signal);
  const { existing } = found;
  const unit = unitOf(kept, found);
  if (existing.kind === "running") {
    kept.live.adopted(existing.container);
    const wires = { containerId: kept.id, pid: existing.container.pid, network: networkRequestOf(kept.stored) };
    // Not awaited, because cluster networks are known only after the node has reconnected.
    network.resume(wires, signal).catch(kept.logged("resume the networks of a running container"));
    return unit;
  }
  await unit.release(existing.kind === "ended" ? existing : { kind: "lost" });
  if (kept.state.isRunning) kept.note(endOf(kept, unit));
  await closeRun(kept);
  return undefined;
}

/** Runs health checks until the container has exited and released its resources. Returns the exit state. */
export async function followRun(kept: StandaloneContainer, unit: ContainerUnit): Promise<Partial<StoredState>> {
  const { signal } = kept.parts;
  const checking = childSignal(signal);
  const check = healthCheckOf(kept.imageConfig, kept.stored.config.container.healthcheck);
  if (check !== undefined) watchHealth(kept, check, checking.signal);
  try {
    await unit.ended(signal);
  } catch (error) {
    // Builds do not outlive the daemon.
    if (signal.aborted && kept.stored.isOfBuild) await unit.release({ kind: "lost" });
    signal.throwIfAborted();
    kept.logged("get a container's exit status")(error);
    if (unit.existing.kind === "running") await unit.release({ kind: "lost" });
  } finally {
    checking.abort();
    checking.release();
    unit.close();
  }
  return endOf(kept, unit);
}

/** After this, the next daemon does not need to look for a shim. */
export async function closeRun(kept: StandaloneContainer): Promise<void> {
  if (await kept.save()) await removeRecord(kept.dir);
}

function endOf({ parts, state }: StandaloneContainer, { existing }: ContainerUnit): Partial<StoredState> {
  const exit = existing.kind === "ended" ? existing.exit : undefined;
  return {
    isRunning: false,
    exitCode: exit?.code ?? LOST_EXIT_CODE,
    oomKilled: exit?.oomKilled ?? false,
    error: exit?.failure ?? "",
    finishedAtMs: exit?.exitedAtMs ?? parts.clock.now(),
    health: state.health === Health.NONE ? Health.NONE : Health.UNHEALTHY,
  };
}

function watchHealth(kept: StandaloneContainer, check: HealthCheck, signal: AbortSignal): void {
  const { id, live, parts, state } = kept;
  const onChange = (health: Health): void => {
    void kept.save({ health });
    live.healthChanged();
  };
  kept.health = new HealthMonitor({
    check,
    clock: parts.clock,
    startedAtMs: state.startedAtMs,
    initial: state.health,
    onChange,
  });
  kept.health
    .run(live.need(), signal)
    .catch(logFailure({ logger: parts.logger, signal }, { id, what: "check a container's health" }));
}

function unitOf(kept: StandaloneContainer, found: Pick<FoundContainer, "existing" | "record">): ContainerUnit {
  const { id, name } = kept.stored;
  return new ContainerUnit({
    ...found,
    id,
    title: name,
    parts: kept.parts,
    making: kept.parts.making,
    keepsFiles: true,
  });
}
