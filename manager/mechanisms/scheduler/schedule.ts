// Assigns a node to every pending task, or records on the task why there is none. Unplaced tasks are retried when a
// node, service or other task changes. Node selection is in ../placement/.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type Reason, because } from "../../../proto/base/reason.ts";
import { specOn } from "../../../proto/model/image/first-pull.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { withTaskError } from "../../../proto/model/task/status.ts";
import type { Pass } from "../passes/pass.ts";
import { candidateNodes, chooserFor } from "../placement/choose.ts";
import { explainNoSuitableNode } from "../placement/filters.ts";
import { LoadBook } from "../placement/load-book.ts";
import type { NodeLoad } from "../placement/node-load.ts";
import { displacedPredecessor } from "../placement/standby.ts";
import { placementRequestOf } from "../placement/request.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { assignVolumes } from "../volumes/assignment.ts";
import { putCopies } from "../volumes/copies.ts";
import { pathReportsDueAt } from "../volumes/host-paths/read-paths.ts";
import { taskFilters } from "../volumes/task-filters.ts";
import { type Group, Groups } from "./groups.ts";

/** Tasks and nodes examined per run, which takes a few milliseconds. The last group may exceed the node limit. */
const TASKS_MAX = 200;
const NODE_CHECKS_MAX = 4_000;

/** A change of one of these may let a waiting task find a node. */
const PLACING_KINDS: ReadonlySet<string> = new Set([
  "node",
  "service",
  "volume",
  "volumeMove",
  "volumeRestore",
  // The advice for a lost volume names its last backup.
  "backupState",
  "cluster",
]);

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
  tasks: number;
  looks: number;
}

interface Unplaced {
  readonly error: string;
  readonly why: Reason;
}

/** Supplies nodes for one group's tasks, or the reason that there are none, and counts the nodes examined. */
interface NodeSource {
  readonly next: () => NodeLoad | undefined;
  readonly taken: () => void;
  readonly nothing: () => Unplaced;
  /** Whether a new source may have more nodes once this one has none. */
  readonly isPartial: () => boolean;
}

const AWAITING_REPORTS: NodeSource = {
  next: () => undefined,
  taken: () => undefined,
  nothing: () => ({ error: "it is waiting for the nodes to report their host paths", why: because("other") }),
  isPartial: () => false,
};

export class SchedulePass implements Pass {
  readonly name = "schedule";
  readonly carriesOn = true;
  readonly seesKeptTasks = true;
  readonly #groups = new Groups();
  readonly #book = new LoadBook();
  /** When a parked task stops waiting for reports. */
  #retryAtMs: UnixMs | null = null;

  observe(event: StoreEvent): void {
    this.#book.observe(event);
    if (event.kind === "task") this.#task(event.object, event.action === "remove" ? "removed" : event.old);
    else if (PLACING_KINDS.has(event.kind) || isHoldingJob(event)) this.#groups.retry("all");
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#retryAtMs !== null && this.#retryAtMs <= now) {
      this.#retryAtMs = null;
      this.#groups.retry("all");
    }
    if (!this.#groups.hasDirty()) return this.#retryAtMs;
    if (!this.#book.sync(tx)) return now;
    const run: Run = { now, limit, tasks: 0, looks: 0 };
    for (const group of this.#groups.dirty()) {
      const [first = ""] = group.waiting.size > 0 ? group.waiting : group.parked;
      const task = tx.tasks.get(first);
      // A standby is the only task of its group.
      const leaving = task === undefined ? undefined : displacedPredecessor(tx, task);
      const sortedBefore = this.#book.nodesSorted;
      if (!this.#book.without(leaving, () => this.#place(tx, group, run))) return now;
      this.#groups.clean(group);
      run.looks += this.#book.nodesSorted - sortedBefore;
      if (run.tasks >= TASKS_MAX || run.looks >= NODE_CHECKS_MAX) break;
    }
    return this.#groups.hasDirty() ? now : this.#retryAtMs;
  }

  #task(task: NormalizedTask, before: NormalizedTask | "removed" | undefined): void {
    const isGone = before === "removed";
    if (!isGone && task.status.state < TaskState.ASSIGNED && wantsToRun(task.desiredState)) {
      // This pass's own update of a pending task's error must not trigger a retry.
      const isNote = before?.status.state === task.status.state && before.desiredState === task.desiredState;
      if (task.status.state === TaskState.PENDING && !(this.#groups.isParked(task) && isNote)) this.#groups.add(task);
      // A follower repeats the reason of the task that it waits for.
      if (isNote) this.#groups.retry("attracted");
      return;
    }
    this.#groups.forget(task.id);
    if (isGone || isTerminal(task.status.state) || !wantsToRun(task.desiredState)) this.#groups.retry("all");
    else if (before === undefined || before.status.state < TaskState.ASSIGNED) this.#groups.retry("attracted");
  }

  /** Returns false if the work must continue in another run. */
  #place(tx: WriteTx, group: Group, run: Run): boolean {
    let requested: NodeSource | undefined;
    for (const { id, isParked } of idsOf(group)) {
      if (run.tasks >= TASKS_MAX) return false;
      run.tasks += 1;
      const task = tx.tasks.get(id);
      if (task?.status.state !== TaskState.PENDING || !wantsToRun(task.desiredState)) {
        this.#groups.forget(id);
        continue;
      }
      let load = requested?.next();
      if (requested === undefined || (load === undefined && requested.isPartial())) {
        if (requested !== undefined && run.looks >= NODE_CHECKS_MAX) return false;
        requested = this.#findNodes(tx, task, run);
        load = requested.next();
      }
      if (load === undefined) {
        const note = requested.nothing();
        if (isParked && (task.status.error === note.error || waitsForPredecessor(tx, task))) return true;
        // The reason has changed, so every parked task needs a status update.
        if (isParked) this.#groups.unpark(group);
        if (!waitsForPredecessor(tx, task) && !this.#write(tx, noted(task, note), run)) return false;
        this.#groups.park(group, id);
        continue;
      }
      const { copies, volumes } = assignVolumes(tx, task, load.node);
      const next = { ...assigned(task, load, run.now), spec: specOn(tx, task, load.node), volumes };
      if (copies.length > 0 && !tx.fits(run.limit, [next, ...copies])) return false;
      if (!this.#write(tx, next, run)) return false;
      putCopies(tx, copies);
      this.#groups.forget(id);
      this.#book.put(next);
      requested.taken();
    }
    return true;
  }

  #findNodes(tx: ReadTx, task: NormalizedTask, run: Run): NodeSource {
    const dueAtMs = pathReportsDueAt(tx, task);
    if (dueAtMs > run.now) {
      this.#retryAtMs = Math.min(this.#retryAtMs ?? Infinity, dueAtMs);
      return AWAITING_REPORTS;
    }
    const book = this.#book;
    const request = placementRequestOf(tx, task);
    const { filters, general, obstacle: findObstacle, ofVolumes } = taskFilters(tx, book, request);
    if (ofVolumes !== undefined || (task.slot !== 0 && task.spec.container.mounts.length > 0)) run.looks += book.size;
    let reason: Unplaced | undefined;
    const nothing = (): Unplaced => {
      if (reason === undefined) {
        const obstacle = findObstacle();
        reason = obstacle
          ? { error: obstacle.reason, why: because(obstacle.isLasting === true ? "volume-obstacle" : "other") }
          : { error: explainNoSuitableNode(general, candidateNodes(book, request)), why: because("no-suitable-node") };
        run.looks += task.slot === 0 ? 1 : book.size;
      }
      return reason;
    };
    const chooser = chooserFor({ book, request, filters, now: run.now });
    let counted = 0;
    let isSpent = false;
    const next = (): NodeLoad | undefined => {
      if (isSpent) return undefined;
      const load = chooser.next();
      run.looks += chooser.looks - counted;
      counted = chooser.looks;
      return load;
    };
    const isPartial = (): boolean => isSpent || (ofVolumes?.isPartial === true && reason === undefined);
    const taken = (): void => {
      chooser.taken();
      isSpent = ofVolumes?.isForOneTask === true;
    };
    return { next, taken, nothing, isPartial };
  }

  /** Returns false if the transaction is full. */
  #write(tx: WriteTx, task: NormalizedTask, { limit }: Run): boolean {
    if (tx.tasks.get(task.id) === task) return true;
    if (!tx.fits(limit, [task])) return false;
    tx.tasks.update(task);
    return true;
  }
}

/** Yields unprocessed tasks first, then parked ones. */
function* idsOf({ waiting, parked }: Group): Generator<{ readonly id: string; readonly isParked: boolean }> {
  for (const id of waiting) yield { id, isParked: false };
  for (const id of parked) yield { id, isParked: true };
  for (const id of waiting) yield { id, isParked: false };
}

/**
 * Whether a stopping predecessor may hold the task's resources, which is normal in an update and not reported as an
 * error. A predecessor that keeps running, or whose node is down, will not release them soon.
 */
function waitsForPredecessor(tx: ReadTx, task: NormalizedTask): boolean {
  if (task.desiredState !== TaskState.READY) return false;
  return tx.tasks
    .bySlot(task)
    .some((other) => isLiving(other) && !wantsToRun(other.desiredState) && !isOnDownNode(tx, other));
}

function isLiving({ status }: NormalizedTask): boolean {
  return status.state >= TaskState.ASSIGNED && !isTerminal(status.state);
}

function assigned(task: NormalizedTask, load: NodeLoad, now: UnixMs): NormalizedTask {
  const message = "scheduler assigned task to node";
  const status = { ...task.status, state: TaskState.ASSIGNED, atMs: now, message, error: "", why: undefined };
  return { ...task, nodeId: load.node.id, generic: load.chooseGeneric(task), status };
}

function noted(task: NormalizedTask, { error, why }: Unplaced): NormalizedTask {
  return task.status.error === error ? task : { ...task, status: withTaskError(task.status, error, why) };
}

/** Whether the event concerns a volume job that tasks wait for. The job's error is part of their status. */
function isHoldingJob(event: StoreEvent): boolean {
  return event.kind === "volumeJob" && ["activate", "convert"].includes(event.object.work?.$case ?? "");
}
