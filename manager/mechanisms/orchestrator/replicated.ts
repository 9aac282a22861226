// Keeps the number of slots equal to the replica count, and removes all tasks of a service that is removed.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isCanaryTask } from "../../../proto/model/routes/canary.ts";
import { mayBeDraining } from "../../../proto/model/routes/drain.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import {
  UPDATE_CAUSE,
  isRollback,
  isUpdateHeld,
  isUpdateInProgress,
} from "../../../proto/model/service/update-plan.ts";
import { isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { mayHaveStaleCanaries, slotGroups } from "./canary/slots.ts";
import { versionForNewSlot } from "./update/held-back.ts";
import { NO_RESTARTS, newTask, removeTask, stopTask } from "./new-task.ts";
import type { OpenRequests } from "./open-requests.ts";
import { type Slot, isFilled, isTerminatedOrLost, slotsOf } from "./slots.ts";
import { hasTiedSlots, removesIdleFirst, surplus } from "./surplus.ts";

/** How long a scale-down waits for the routers' next reports, and how often it checks. */
const REPORT_WAIT_MS = { max: 5_000, poll: 250 } as const;

export class ReplicatedPass implements Pass {
  readonly name = "replicated";
  readonly #newId: NewId;
  /** Service IDs. */
  readonly #dirty = new Set<string>();
  readonly #requests: OpenRequests | undefined;
  /** By service ID, when its scale-down began to wait for reports. */
  readonly #waits = new Map<string, { readonly atMs: UnixMs; readonly sequence: number }>();

  constructor(newId: NewId, requests: OpenRequests | undefined) {
    this.#newId = newId;
    this.#requests = requests;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "service") this.#dirty.add(event.object.id);
    else if (event.kind === "task" && mayMatter(event)) this.#dirty.add(event.object.serviceId);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    for (const id of this.#waits.keys()) if (!this.#isWaiting(id, now)) this.#dirty.add(id);
    const isDone = visit(tx, this.#dirty, (id) => {
      const result = this.#service(tx, id, { now, limit });
      if (result !== "full" && !this.#isWaiting(id, now)) this.#waits.delete(id);
      return result;
    });
    if (!isDone) return now;
    return this.#waits.size > 0 ? now + REPORT_WAIT_MS.poll : null;
  }

  /**
   * Counts from before a scale-down miss the latest requests, and a new leader has none. An update or rollback does not
   * wait for new ones, because it would replace the surplus tasks meanwhile.
   */
  #awaitsReports(service: NormalizedService, held: readonly Slot[], now: UnixMs): boolean {
    const { id, specVersion, updateStatus } = service;
    if (this.#requests === undefined || !removesIdleFirst(service, held)) return false;
    if (isUpdateInProgress(updateStatus) || held.some(({ current }) => current.specVersion !== specVersion))
      return false;
    if (!this.#waits.has(id)) this.#waits.set(id, { atMs: now, sequence: this.#requests.sequence });
    return this.#isWaiting(id, now);
  }

  #isWaiting(id: string, now: UnixMs): boolean {
    const wait = this.#waits.get(id);
    if (wait === undefined || Math.abs(now - wait.atMs) >= REPORT_WAIT_MS.max) return false;
    return this.#requests?.isNewerThan(wait.sequence) === false;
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
      if (missing < 0 && group.wanted > 0 && this.#awaitsReports(service, held, run.now)) continue;
      const candidates = { service, held: group.held, requests: this.#requests, now: run.now };
      const result =
        missing < 0
          ? vacate(tx, { service, slots: surplus(tx, candidates, -missing) }, run.limit)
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
  const max = hasTiedSlots(service) ? 0 : (spec.autoscale?.max ?? 0);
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
