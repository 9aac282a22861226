// One run of a kept container, on a unit of its own: begun here or found after a restart of the daemon, and followed to its end. The
// unit's record lies in the folder from before anything is made until the end is written down: where there is none, nothing runs.

import { childOf } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import type { StoredState } from "../../../proto/gen/containers.ts";
import { ContainerStatus_Health as Health } from "../../../proto/gen/objects.ts";
import { type Found, findContainer } from "../../container/adopt.ts";
import { type HealthCheck, healthCheckOf } from "../../container/health-config.ts";
import { HealthMonitor } from "../../container/health-monitor.ts";
import { removeRecord } from "../../container/record.ts";
import { cgroupParentOf } from "../../container/spec-limits.ts";
import { ContainerUnit } from "../../container/unit.ts";
import { logged, programFault } from "../errors.ts";
import { LOST_EXIT_CODE } from "../live/live.ts";
import type { TerminalSize } from "../types.ts";
import type { Kept } from "./kept.ts";
import { withPlaces } from "./places.ts";
import { networkRequestOf, requestOf } from "./request.ts";

const NOT_STARTED_EXIT_CODE = 128;

/** Its program runs when it settles. When it rejects, the reason is in the container's state, and nothing is held. */
export async function beginRun(kept: Kept, size: TerminalSize | undefined): Promise<ContainerUnit> {
  const unit = unitOf(kept, { existing: { kind: "none" }, record: undefined });
  try {
    await launch(kept, unit, size);
    return unit;
  } catch (error) {
    kept.parts.signal.throwIfAborted();
    if (unit.existing.kind === "created") await unit.release({ kind: "lost" });
    const fault = programFault(error);
    const told = fault === undefined ? error : invalid(`unable to start container process: ${errorText(error)}`);
    kept.note({ exitCode: fault ?? NOT_STARTED_EXIT_CODE, error: errorText(told) });
    kept.live.dismiss();
    await closeRun(kept);
    throw told;
  }
}

async function launch(kept: Kept, unit: ContainerUnit, size: TerminalSize | undefined): Promise<void> {
  const { live, parts } = kept;
  const { clock, network, signal } = parts;
  const { places } = kept.stored.config;
  if (places.some((place) => network.nameOf(place.network) === undefined))
    await kept.store(await withPlaces(parts, kept.stored, places));
  const image = await parts.image(kept.stored.imageId);
  const check = await unit.make({ ...requestOf(parts, kept.stored), size }, image, signal);
  assert(unit.existing.kind === "created", "what was made waits at the barrier");
  const { container } = unit.existing;
  const health = check === undefined ? Health.NONE : Health.STARTING;
  const state = { isRunning: true, startedAtMs: clock.now(), exitCode: 0, oomKilled: false, error: "", health };
  // On the disk before the program runs, and shown only when it does.
  await Promise.all([kept.saveAhead(state), live.connect(container)]);
  await unit.start(signal);
  kept.note(state);
  live.started(container);
}

/** The run that an earlier daemon left. Undefined: it is over, and its end is written down now. */
export async function adoptRun(kept: Kept): Promise<ContainerUnit | undefined> {
  const { network, signal } = kept.parts;
  const cgroupParent = cgroupParentOf(kept.stored.config.options, kept.parts.cgroupParent);
  const found = await findContainer({ ...kept.parts, cgroupParent }, kept.id, signal);
  const { existing } = found;
  const unit = unitOf(kept, found);
  if (existing.kind === "running") {
    kept.live.adopted(existing.container);
    const wires = { containerId: kept.id, pid: existing.container.pid, network: networkRequestOf(kept.stored) };
    // Not awaited: a network of the cluster is known only when the node has joined it again.
    network.resume(wires, signal).catch(kept.logged("keep up the networks of a container that runs on"));
    return unit;
  }
  await unit.release(existing.kind === "ended" ? existing : { kind: "lost" });
  if (kept.state.isRunning) kept.note(endOf(kept, unit));
  await closeRun(kept);
  return undefined;
}

/** Checks its health until it has ended and has given back what it held. Answers how it ended. */
export async function followRun(kept: Kept, unit: ContainerUnit): Promise<Partial<StoredState>> {
  const { signal } = kept.parts;
  const checking = childOf(signal);
  const check = healthCheckOf(kept.imageConfig, kept.stored.config.container.healthcheck);
  if (check !== undefined) watchHealth(kept, check, checking.signal);
  try {
    await unit.ended(signal);
  } catch (error) {
    // A build ends with its daemon.
    if (signal.aborted && kept.stored.isOfBuild) await unit.release({ kind: "lost" });
    signal.throwIfAborted();
    kept.logged("learn how a container ended")(error);
    if (unit.existing.kind === "running") await unit.release({ kind: "lost" });
  } finally {
    checking.abort();
    checking.release();
    unit.close();
  }
  return endOf(kept, unit);
}

/** After it the next daemon need not look for a shim. */
export async function closeRun(kept: Kept): Promise<void> {
  if (await kept.save()) await removeRecord(kept.dir);
}

function endOf({ parts, state }: Kept, { existing }: ContainerUnit): Partial<StoredState> {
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

function watchHealth(kept: Kept, check: HealthCheck, signal: AbortSignal): void {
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
    .catch(logged({ logger: parts.logger, signal }, { id, what: "check a container's health" }));
}

function unitOf(kept: Kept, found: Pick<Found, "existing" | "record">): ContainerUnit {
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
