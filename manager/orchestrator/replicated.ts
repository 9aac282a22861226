// Keeps the number of slots equal to the replica count, and removes all tasks of a service that is removed.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { isCanaryInPlace } from "../../proto/model/routes/canary-tasks.ts";
import { isCanaryTask, pendingCanary } from "../../proto/model/routes/canary.ts";
import { mayBeDraining } from "../../proto/model/routes/drain.ts";
import { replicasOf } from "../../proto/model/service/mode.ts";
import { UPDATE_CAUSE, isRollback, isUpdateHeld, isUpdateInProgress } from "../../proto/model/service/update-plan.ts";
import { isOnProbation } from "../../proto/model/service/update-waits.ts";
import { exclusiveMounts, hasExclusiveData, isPerSlot } from "../../proto/model/volume/storage.ts";
import { TaskState, isTerminal, wantsToRun } from "../../proto/model/task/state.ts";
import { type NewId, type Pass, type StepResult, visit } from "../pass.ts";
import { staticNetworks } from "../placement/standby.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { taskAtData } from "../volumes/per-node.ts";
import { isHomeNodeOf } from "../volumes/requirements.ts";
import { isAbandoned, mayHaveStaleCanaries, slotGroups } from "./canary/slots.ts";
import { versionForNewSlot } from "./update/held-back.ts";
import { NO_RESTARTS, newTask, removeTask, stopTask } from "./new-task.ts";
import { type Slot, isFilled, isTerminatedOrLost, slotsOf } from "./slots.ts";

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
}

export class ReplicatedPass implements Pass {
  readonly name = "replicated";
  readonly #newId: NewId;
  /** Service IDs. */
  readonly #dirty = new Set<string>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "service") this.#dirty.add(event.object.id);
    else if (event.kind === "task" && mayMatter(event)) this.#dirty.add(event.object.serviceId);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    return visit(tx, this.#dirty, (id) => this.#service(tx, id, { now, limit })) ? null : now;
  }

  #service(tx: WriteTx, id: string, run: Run): StepResult {
    const service = tx.services.get(id);
    if (service === undefined || service.pendingDelete) return removeAll(tx, tx.tasks.byService(id), run.limit);
    if (replicasOf(service.spec) === undefined) return 0;
    const slots = slotsOf(tx, id);
    const held = slots.filter((slot) => isFilled(slot, service));
    const taken = new Set(held.map(({ slot }) => slot));
    for (const group of slotGroups(service, held)) {
      const missing = group.wanted - group.held.length;
      if (missing === 0) continue;
      const result =
        missing < 0
          ? vacate(
              tx,
              { service, slots: surplus(tx, { service, held: group.held, now: run.now }, -missing) },
              run.limit,
            )
          : this.#fill(tx, { service, taken, missing, isCanary: group.isCanary }, run);
      if (result === "full") return result;
    }
    const history = mayHaveStaleCanaries(service) ? slots.filter(({ slot }) => !taken.has(slot)) : [];
    return vacate(tx, { service, slots: history }, run.limit) === "full" ? "full" : slots.length;
  }

  /** Adds the new slots' numbers to `taken`. */
  #fill(
    tx: WriteTx,
    gap: {
      readonly service: NormalizedService;
      readonly taken: Set<number>;
      readonly missing: number;
      readonly isCanary: boolean;
    },
    { now, limit }: Run,
  ): StepResult {
    const { taken } = gap;
    const isOfUpdate = gap.isCanary || (taken.size === 0 && isOnTrial(gap.service));
    const version = isOfUpdate ? { cause: UPDATE_CAUSE } : { like: versionForNewSlot(tx, gap.service) };
    const options = { now, delayMs: 0, restarts: NO_RESTARTS, ...version };
    for (const slot of freeSlots(tx, gap).take(gap.missing)) {
      const task = newTask(tx, gap.service, { ...options, id: this.#newId(), slot });
      if (!tx.fits(limit, [task])) return "full";
      tx.tasks.create(task);
      taken.add(slot);
    }
    return taken.size;
  }
}

/** Whether the first tasks of a service that was stopped while idle belong to an update, which then monitors them. */
function isOnTrial({ spec, updateStatus: status }: NormalizedService): boolean {
  return spec.autoscale !== undefined && isUpdateInProgress(status) && !isUpdateHeld(status);
}

/**
 * Yields the unused slot numbers, lowest first. A new task waits for its slot's previous one, which may drain requests
 * for long, so an autoscaled service takes such slots last, unless a slot has its own data or address.
 */
function* freeSlots(
  tx: ReadTx,
  { service, taken }: { readonly service: NormalizedService; readonly taken: ReadonlySet<number> },
): Generator<number> {
  const { id: serviceId, spec } = service;
  const isTied = exclusiveMounts(spec).length > 0 || staticNetworks({ slot: 1, spec: spec.task }).length > 0;
  const max = isTied ? 0 : (spec.autoscale?.max ?? 0);
  const isDraining = (task: NormalizedTask): boolean => mayBeDraining(task) && !isTerminatedOrLost(tx, task);
  const draining: number[] = [];
  for (let slot = 1; slot <= max; slot += 1) {
    if (taken.has(slot)) continue;
    if (tx.tasks.bySlot({ serviceId, slot, nodeId: "" }).some(isDraining)) draining.push(slot);
    else yield slot;
  }
  yield* draining;
  for (let slot = max + 1; ; slot += 1) if (!taken.has(slot)) yield slot;
}

/** A status update changes the number of filled slots only if the task exited. */
function mayMatter({ action, object, old }: Extract<StoreEvent, { readonly kind: "task" }>): boolean {
  return action !== "update" || old?.desiredState !== object.desiredState || isTerminal(object.status.state);
}

function removeAll(tx: WriteTx, tasks: readonly NormalizedTask[], limit: number): StepResult {
  return tasks.every((task) => removeTask(tx, task, limit)) ? tasks.length : "full";
}

/** A traffic canary that is rolled back is only stopped, so that its error and logs remain as task history. */
function vacate(
  tx: WriteTx,
  { service, slots }: { readonly service: NormalizedService; readonly slots: readonly Slot[] },
  limit: number,
): StepResult {
  const isDone = slots.every(({ current, tasks }) => {
    const hadCanary = isRollback(service.updateStatus) && tasks.some((task) => isCanaryTask(service, task));
    const isHistory = hadCanary && wantsToRun(current.desiredState);
    return tx.tasks.bySlot(current).every((task) => (isHistory ? stopTask : removeTask)(tx, task, limit));
  });
  return isDone ? slots.length : "full";
}

/**
 * Returns the slots to remove: first slots without a running task, then those on the nodes with the most
 * replicas, then the highest numbers (SwarmKit's order). Data takes precedence. Slots with per-slot volumes are removed
 * from the highest down, so a replica count always has the same volumes, and the last replica is the one on its
 * volumes' home, or else on their data. A traffic canary that was given up goes before any other slot without
 * data of its own. Running tasks of a version on probation go before other running tasks.
 */
function surplus(
  tx: ReadTx,
  { service, held, now }: { readonly service: NormalizedService; readonly held: readonly Slot[]; readonly now: UnixMs },
  count: number,
): readonly Slot[] {
  const unproven = isOnProbation(tx, service, now) ? service.specVersion : undefined;
  const rankOf = ({ specVersion, status }: NormalizedTask): number =>
    status.state !== TaskState.RUNNING ? 0 : specVersion === unproven ? 1 : 2;
  const ranked = held
    .map((slot) => ({ slot, rank: rankOf(slot.outgoing ?? slot.current), crowd: 0 }))
    .sort((a, b) => b.rank - a.rank || a.slot.slot - b.slot.slot);
  const crowds = new Map<string, number>();
  for (const each of ranked) {
    const { nodeId } = each.slot.outgoing ?? each.slot.current;
    each.crowd = crowds.get(nodeId) ?? 0;
    crowds.set(nodeId, each.crowd + 1);
  }
  ranked.sort((a, b) => b.rank - a.rank || a.crowd - b.crowd || a.slot.slot - b.slot.slot);
  const hasSlotData = exclusiveMounts(service.spec).some(isPerSlot);
  if (hasSlotData || (pendingCanary(service.updateStatus) !== undefined && isCanaryInPlace(service)))
    ranked.sort((a, b) => a.slot.slot - b.slot.slot);
  else {
    const tasks = ranked.map(({ slot }) => slot.outgoing ?? slot.current);
    const atData = taskAtData(tx, service, tasks)?.slot;
    ranked.sort((a, b) => Number(b.slot.slot === atData) - Number(a.slot.slot === atData));
    const isAtHome = ({ current, outgoing }: Slot): number => Number(isHomeNodeOf(tx, service, outgoing ?? current));
    if (hasExclusiveData(service.spec)) ranked.sort((a, b) => isAtHome(b.slot) - isAtHome(a.slot));
  }
  const abandoned = new Set(hasSlotData ? [] : held.filter((slot) => isAbandoned(service, slot)));
  ranked.sort((a, b) => Number(abandoned.has(a.slot)) - Number(abandoned.has(b.slot)));
  return ranked.slice(ranked.length - count).map(({ slot }) => slot);
}
