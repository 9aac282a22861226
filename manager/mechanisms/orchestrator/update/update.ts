// Rolling updates: replaces a service's tasks in batches as its update config specifies, and rolls back on failure. All
// progress is read from the store: tasks show each slot's state, and the update status records failures. Jobs are not
// updated, because their next run uses the new spec.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { NormalizedService, NormalizedServiceSpec, NormalizedTask } from "../../../../proto/model/objects.ts";
import { pendingCanary } from "../../../../proto/model/routes/canary.ts";
import { isGlobal, isJob } from "../../../../proto/model/service/mode.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import {
  UPDATE_CAUSE,
  isCompleted,
  isPaused,
  isUpdateInProgress,
} from "../../../../proto/model/service/update-plan.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, type Run, type StepResult, type TimedRun, visit } from "../../passes/pass.ts";
import { isAvailable } from "../../placement/filters.ts";
import { isPausedByMove } from "../../placement/move-pause.ts";
import { withKeptProtection } from "./kept-protection.ts";
import { addRevision } from "../../../persistence/store/revisions.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { isConvertJob, isPlain } from "../../volumes/conversion/jobs.ts";
import { conversionDeadlineOf, conversionsOf } from "../../volumes/conversion/requests.ts";
import { servicesOn } from "../../volumes/replicas/desired.ts";
import { copyId } from "../../volumes/copies.ts";
import { withOwnCopies } from "../../volumes/kept-copies.ts";
import { growthDeadlineOf, growthsOf } from "../../volumes/replicas/growth.ts";
import { WakeTimes } from "../../passes/wake-times.ts";
import { withLastingRenewal } from "../../volumes/renewal.ts";
import { isHeldByVolume } from "../../volumes/obstacle.ts";
import { type CanaryObserver, LOOK_INTERVAL_MS } from "../canary/observer.ts";
import { replaceableSlots, spareSlots } from "../canary/slots.ts";
import { afterObservation } from "../canary/verdict.ts";
import { NO_RESTARTS, isReverting, removeTask, replaceTask, stopTask } from "../new-task.ts";
import { isExcluded, isOutdated } from "../../../../proto/model/task/outdated.ts";
import { type Slot, isFilled, slotsOf, withoutWaitingMove } from "../slots.ts";
import { afterFailedGrowth } from "./failed-growth.ts";
import { afterFailedMove } from "./failed-move.ts";
import { afterLateCopy } from "./late-copies.ts";
import {
  type RollbackFacts,
  type Verdict,
  afterFailures,
  withCanaryHeld,
  withUpdateCompleted,
  withUpdateProgress,
  withUpdateStarted,
} from "./status.ts";
import { type UpdateView, updateViewOf } from "./view.ts";

/** Returns why the service cannot return to this spec, or undefined if it can. */
export type RollbackCheck = (
  tx: ReadTx,
  rollback: { readonly service: NormalizedService; readonly to: NormalizedServiceSpec },
) => string | undefined;

export class UpdatePass implements Pass {
  readonly name = "update";
  readonly #newId: NewId;
  readonly #whyNoRollback: RollbackCheck;
  readonly #canaries: CanaryObserver;
  /** IDs of services to check in full. */
  readonly #dirty = new Set<string>();
  /** IDs of changed tasks, which may require checking their service. */
  readonly #dirtyTasks = new Set<string>();
  /** IDs of services that had a task deleted. Deleting one that never ran may be the update's last event. */
  readonly #lostTask = new Set<string>();
  readonly #dirtyNodes = new Set<string>();
  /** IDs of volume copies whose growth or conversion began or ended. */
  readonly #dirtyCopies = new Set<string>();
  /** IDs of services whose tasks a volume move has stopped. */
  readonly #paused = new Set<string>();
  /** IDs of services that wait for a conversion. */
  readonly #converting = new Set<string>();
  /** When to recheck each waiting service, keyed by service ID. */
  readonly #wakes = new WakeTimes();

  constructor(newId: NewId, whyNoRollback: RollbackCheck, canaries: CanaryObserver) {
    this.#newId = newId;
    this.#whyNoRollback = whyNoRollback;
    this.#canaries = canaries;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "volume" || event.kind === "node" || event.kind === "volumeJob")
      for (const id of this.#converting) this.#dirty.add(id);
    // An operator may have chosen a plain copy for a service that requests a size.
    if (event.kind === "volume" && isPlain(event.object)) this.#dirtyCopies.add(event.object.id);
    // A withdrawn successor leaves the slot to its predecessor, which may be outdated.
    if (event.kind === "task" && event.object.replaces !== "") this.#dirtyTasks.add(event.object.replaces);
    if (event.kind === "service") this.#dirty.add(event.object.id);
    else if (event.kind === "task" && event.action === "remove") this.#lostTask.add(event.object.serviceId);
    else if (event.kind === "task") this.#dirtyTasks.add(event.object.id);
    else if (event.kind === "node" && event.action !== "create") this.#dirtyNodes.add(event.object.id);
    else if (event.kind === "volume" && event.action === "update") this.#dirtyNodes.add(event.object.nodeId);
    else if (event.kind === "volumeJob" && event.object.work?.$case === "resize")
      this.#dirtyCopies.add(event.object.ownerId);
    else if (event.kind === "volumeJob" && isConvertJob(event.object))
      this.#dirtyCopies.add(copyId({ name: event.object.volume, nodeId: event.object.nodeId }));
    else if (event.kind === "volumeMove") {
      for (const id of this.#paused) this.#dirty.add(id);
      this.#paused.clear();
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => {
      const tasks = tx.tasks.byNode(id);
      for (const task of tasks) this.#dirtyTasks.add(task.id);
      return tasks.length;
    });
    const tasksSeen = visit(tx, this.#dirtyTasks, (id) => {
      const task = tx.tasks.get(id);
      if (task !== undefined && concerns(tx, task)) this.#dirty.add(task.serviceId);
      return 1;
    });
    const lostTaskSeen = visit(tx, this.#lostTask, (id) => {
      if (isUpdateInProgress(tx.services.get(id)?.updateStatus)) this.#dirty.add(id);
      return 1;
    });
    const copiesSeen = visit(tx, this.#dirtyCopies, (id) => {
      const copy = tx.volumes.get(id);
      for (const service of copy === undefined ? [] : servicesOn(tx, copy)) this.#dirty.add(service.id);
      return 1;
    });
    this.#wakes.moveDue(now, this.#dirty);
    const servicesSeen = visit(tx, this.#dirty, (id) => this.#service(tx, id, { now, limit, stalls }));
    return nodesSeen && tasksSeen && lostTaskSeen && copiesSeen && servicesSeen ? this.#wakes.next() : now;
  }

  #service(tx: WriteTx, id: string, run: TimedRun): StepResult {
    this.#wakes.delete(id);
    this.#converting.delete(id);
    const service = tx.services.get(id);
    if (pendingCanary(service?.updateStatus) === undefined || isPaused(service?.updateStatus))
      this.#canaries.forget(id);
    if (service === undefined || service.pendingDelete || isJob(service.spec)) return 0;
    const conversions = conversionsOf(tx, service);
    if (conversions.length > 0) this.#converting.add(id);
    const deadlines = [
      ...growthsOf(tx, service).map((growth) => growthDeadlineOf(growth, run.stalls)),
      ...conversions.map((use) => conversionDeadlineOf(tx, use, run.stalls)),
    ];
    if (deadlines.length > 0) {
      this.#wakes.set(id, Math.min(...deadlines));
      return this.#awaitGrowth(tx, service, run) ? deadlines.length : "full";
    }
    if (isPausedByMove(tx, service)) {
      this.#paused.add(id);
      const next = afterFailedMove(tx, service, run.stalls);
      if (next.deadline !== undefined) this.#wakes.set(id, next.deadline);
      return put(tx, next.service, run.limit) ? 0 : "full";
    }
    const slots = currentSlots(tx, service, run.limit);
    if (slots === undefined) return "full";
    if (isPaused(service.updateStatus)) return slots.length;
    const begun = isUpdateInProgress(service.updateStatus) ? service : withUpdateStarted(service, run.now);
    const view = updateViewOf(tx, { service: begun, slots }, run.stalls);
    const isIdle = begun !== service && view.outdated.length === 0 && view.returning.length === 0;
    return isIdle || this.#advance(tx, { service: begun, view }, run) ? slots.length : "full";
  }

  /** Volumes grow or are converted before any task is replaced. Returns false if the transaction is full. */
  #awaitGrowth(tx: WriteTx, service: NormalizedService, run: TimedRun): boolean {
    const failed = afterFailedGrowth(tx, service, { ...this.#rollbackFacts(tx, service, run.now), stalls: run.stalls });
    if (failed !== undefined) return this.#rollBack(tx, failed, run);
    const isBegun = isUpdateInProgress(service.updateStatus) || isPaused(service.updateStatus);
    return isBegun || put(tx, withUpdateStarted(service, run.now), run.limit);
  }

  #rollbackFacts(tx: ReadTx, service: NormalizedService, now: UnixMs): RollbackFacts {
    return { now, whyNoRollback: (to) => this.#whyNoRollback(tx, { service, to }) };
  }

  /** Performs one step of an update in progress. Returns false if the transaction fills up first. */
  #advance(tx: WriteTx, found: { readonly service: NormalizedService; readonly view: UpdateView }, run: Run): boolean {
    const { view } = found;
    const verdict = this.#verdict(tx, found, run.now);
    const { service } = verdict;
    if (verdict.kind === "rollBack") return this.#rollBack(tx, service, run);
    if (!put(tx, service, run.limit)) return false;
    if (verdict.kind === "stop") return true;
    // Tasks whose successors are withdrawn get the latest version number in the next run.
    if (!view.returning.every(({ current }) => stopTask(tx, current, run.limit))) return false;
    if (!this.#replace(tx, { service, view }, run)) return false;
    const next = nextStatus(service, view, run.now);
    // The update is not stored as completed until the canary's extra slots are gone. Removing them causes another step,
    // which completes it.
    const spare = isCompleted(next.updateStatus) ? spareSlots(tx, service, view.slots) : [];
    if (spare.length > 0) return spare.flatMap(({ tasks }) => tasks).every((task) => removeTask(tx, task, run.limit));
    if (!put(tx, next, run.limit)) return false;
    const wake = pendingCanary(service.updateStatus) === undefined ? view.wake : run.now + LOOK_INTERVAL_MS;
    if (wake !== null) this.#wakes.set(service.id, wake);
    return true;
  }

  #verdict(
    tx: ReadTx,
    found: { readonly service: NormalizedService; readonly view: UpdateView },
    now: UnixMs,
  ): Verdict {
    const { view } = found;
    const facts = this.#rollbackFacts(tx, found.service, now);
    const verdict = afterLateCopy(tx, found.service, facts) ?? afterFailures(found.service, view, facts);
    const { service } = verdict;
    const canary = pendingCanary(service.updateStatus);
    if (verdict.kind !== "goOn" || canary === undefined) return verdict;
    const isStarting = view.busy > 0 && !view.fresh.some(({ current }) => isServing(current));
    const observation = this.#canaries.look(tx, { service, canary, isStarting, now });
    return afterObservation(service, { canary, observation }, facts);
  }

  /** Replaces as many more tasks as parallelism, the probation and the canary allow. */
  #replace(tx: WriteTx, found: { readonly service: NormalizedService; readonly view: UpdateView }, run: Run): boolean {
    const { service, view } = found;
    const left = replaceableSlots(service) - view.fresh.length;
    const room = Math.max(0, Math.min(view.plan.parallelism - view.busy, left));
    for (const { current: old } of view.replaceable.slice(0, room)) {
      // A global task on a newly excluded node gets no successor.
      if (isGlobal(service.spec) && isExcluded(tx, old, service)) {
        if (!stopTask(tx, old, run.limit)) return false;
        continue;
      }
      const startFirst = view.plan.startFirst || cannotBeFollowed(tx, service, old);
      const options = { ...run, id: this.#newId(), delayMs: 0, restarts: NO_RESTARTS, startFirst, cause: UPDATE_CAUSE };
      if (!replaceTask(tx, { old, service }, options)) return false;
    }
    return true;
  }

  #rollBack(tx: WriteTx, earlier: NormalizedService, run: Run): boolean {
    const current = tx.services.get(earlier.id)?.spec ?? earlier.spec;
    const spec = withLastingRenewal(tx, { current, earlier: earlier.spec });
    const service = withKeptProtection(tx, { ...earlier, spec });
    const info = { id: this.#newId(), author: "tsswarm", action: "automatic rollback" };
    // The new revision, and the oldest one, which is removed.
    const revisions = [
      { ...info, spec: service.spec },
      { ...info, id: `${info.id}-oldest` },
    ];
    if (!tx.fits(run.limit, [service, ...revisions])) return false;
    tx.services.update(addRevision(tx, service, info));
    return true;
  }
}

/** Whether a successor could not start on the task's node, so that the task should run until another is ready. */
function cannotBeFollowed(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  const node = tx.nodes.get(task.nodeId);
  return (node !== undefined && !isAvailable(node)) || isHeldByVolume(tx, service, task);
}

/** Whether a change to the task can affect an update. Outside an update, only outdated tasks matter. */
function concerns(tx: WriteTx, task: NormalizedTask): boolean {
  const service = tx.services.get(task.serviceId);
  if (service === undefined) return false;
  if (isUpdateInProgress(service.updateStatus)) return true;
  if (isPaused(service.updateStatus) || !wantsToRun(task.desiredState)) return false;
  return task.specVersion !== service.specVersion || isOutdated(tx, task, service);
}

/** Completes or holds the update if nothing is left to replace. Otherwise reports its progress. */
function nextStatus(service: NormalizedService, view: UpdateView, now: UnixMs): NormalizedService {
  const { canary = 0 } = service.updateStatus ?? {};
  if (pendingCanary(service.updateStatus) !== undefined) return withUpdateProgress(service, view.trouble);
  const isOut = view.outdated.length === 0;
  const isHeldBack = canary > 0 && view.fresh.length >= canary;
  if (view.returning.length > 0 || !view.isSettled || !(isOut || isHeldBack))
    return withUpdateProgress(service, view.trouble);
  return isOut ? withUpdateCompleted(service, view, now) : withCanaryHeld(service);
}

/**
 * Returns the slots after giving each matching task the latest version number, or undefined if the transaction is full.
 */
function currentSlots(tx: WriteTx, service: NormalizedService, limit: number): readonly Slot[] | undefined {
  const slotsNow = (): readonly Slot[] =>
    slotsOf(tx, service.id)
      .filter((slot) => isFilled(slot, service))
      .map((slot) => withoutWaitingMove(tx, slot, service));
  const slots = slotsNow();
  const stale = slots.filter(
    (slot) =>
      isStale(slot.current, service) && !isOutdated(tx, slot.current, service) && !isReverting(tx, slot, service),
  );
  if (!stale.every(({ current }) => refresh(tx, { task: current, service }, limit))) return undefined;
  return stale.length === 0 ? slots : slotsNow();
}

function isStale(task: NormalizedTask, service: NormalizedService): boolean {
  return task.specVersion !== service.specVersion && !isTerminal(task.status.state);
}

/**
 * Gives a matching task the latest version number, so that lookups by version find it. A running task no longer belongs
 * to the update that created it.
 */
function refresh(
  tx: WriteTx,
  pair: { readonly task: NormalizedTask; readonly service: NormalizedService },
  limit: number,
): boolean {
  const { task, service } = pair;
  const cause = task.cause === UPDATE_CAUSE && task.status.state === TaskState.RUNNING ? "" : task.cause;
  const renewed = { ...task, spec: withOwnCopies(service.spec.task, task), specVersion: service.specVersion, cause };
  if (!tx.fits(limit, [renewed])) return false;
  tx.tasks.update(renewed);
  return true;
}

/** Writes the service if its update status changed. Returns false if the transaction is full. */
function put(tx: WriteTx, service: NormalizedService, limit: number): boolean {
  const before = tx.services.get(service.id);
  if (before === undefined || before.updateStatus === service.updateStatus) return true;
  if (!tx.fits(limit, [service])) return false;
  tx.services.update(service);
  return true;
}
