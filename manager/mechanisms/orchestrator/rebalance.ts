// Moves running tasks to less loaded nodes, on request or at a set rate for services with automatic rebalancing. Moves
// are start-first and one at a time in the whole cluster, because each depends on where the last task went. A failed
// move ends the requested moves of its service.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { REBALANCE_CAUSE, movesStopFirst } from "../../../proto/model/service/move-plan.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import type { Stalls } from "../../operations/stall-clock.ts";
import { type NewId, type Pass, type StepResult, visit } from "../passes/pass.ts";
import { LoadBook } from "../placement/load-book.ts";
import { whyImmovable, nextMove } from "./rebalance-plan.ts";
import { predecessorOf } from "../placement/standby.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { WakeTimes } from "../passes/wake-times.ts";
import { replaceTask, stopTask } from "./new-task.ts";
import { isTerminatedOrLost } from "./slots.ts";
import { progressAt } from "./update/failure.ts";

/** A move is abandoned if the new task is not running this long after its creation or its last pull progress. */
const MOVE_MS_MAX = 60_000;
const MINUTE_MS = 60_000;

interface Run {
  readonly book: LoadBook;
  readonly now: UnixMs;
  readonly limit: number;
  readonly stalls: Stalls;
}

export class RebalancePass implements Pass {
  readonly name = "rebalance";
  readonly #newId: NewId;
  /** Exists only while there are tasks to move. */
  #book: LoadBook | undefined;
  /** IDs of services with requested or automatic moves, or whose last move is in progress. */
  readonly #moving = new Set<string>();
  #dirty = new Set<string>();
  /** IDs of replacement tasks that are not running yet. */
  readonly #coming = new Set<string>();
  /** The ID of the task that moved last. */
  #movedId = "";
  readonly #wakes = new WakeTimes();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#book?.observe(event);
    if (event.kind === "service") this.#watch(event.object, event.action === "remove");
    else if (event.kind === "node") this.#retry();
    else if (event.kind === "task") {
      const isStarting = event.action !== "remove" && isComing(event.object);
      if (isStarting) this.#moving.add(event.object.serviceId);
      if (this.#moving.has(event.object.serviceId)) this.#dirty.add(event.object.serviceId);
      if (isStarting) this.#coming.add(event.object.id);
      else if (this.#coming.delete(event.object.id) || event.object.id === this.#movedId) this.#retry();
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    this.#wakes.moveDue(now, this.#dirty);
    if (this.#dirty.size === 0) return this.#wakes.next();
    // Services take their turns in the same order as in a plan.
    this.#dirty = new Set([...this.#dirty].sort());
    const book = this.#moving.size === 0 ? undefined : (this.#book ?? LoadBook.unread(tx));
    this.#book = book;
    if (book?.sync(tx) === false) return now;
    const seen = visit(tx, this.#dirty, (id) =>
      book === undefined ? 1 : this.#service(tx, id, { book, now, limit, stalls }),
    );
    return seen ? this.#wakes.next() : now;
  }

  #retry(): void {
    for (const id of this.#moving) this.#dirty.add(id);
  }

  #watch(service: NormalizedService, isGone: boolean): void {
    const { id } = service;
    if (isGone) {
      this.#moving.delete(id);
      this.#wakes.delete(id);
      return;
    }
    if (wantsMoves(service)) this.#moving.add(id);
    if (this.#moving.has(id)) this.#dirty.add(id);
  }

  #service(tx: WriteTx, id: string, run: Run): StepResult {
    this.#wakes.delete(id);
    const service = tx.services.get(id);
    if (service === undefined || service.pendingDelete || !this.#moving.has(id)) return 1;
    const tasks = tx.tasks.byService(id);
    const looks = tasks.length + run.book.size;
    const coming = tasks.find(isComing);
    if (coming !== undefined) return this.#waitFor(tx, { service, coming }, run) ? looks : "full";
    if (!wantsMoves(service)) {
      this.#moving.delete(id);
      if (this.#moving.size === 0) this.#book = undefined;
      return looks;
    }
    // Wait for any other activity. A task or service event will signal its end.
    if (whyImmovable(service, tasks) !== undefined || movesStopFirst(service.spec)) return looks;
    if (this.#coming.size > 0) return looks;
    const due = Math.max(dueAt(service), this.#roomFreeAt(tx, service));
    if (due > run.now) {
      this.#wakes.set(id, due);
      return looks;
    }
    const move = nextMove(run.book, { service, tasks, view: tx, now: run.now });
    if (move === undefined) return this.#end(tx, service, run) ? looks : "full";
    const begun = { ...service, movesLeft: Math.max(0, service.movesLeft - 1), movedAtMs: run.now };
    if (!tx.fits(run.limit, [begun, move.task, { id: `${move.task.id}-next` }])) return "full";
    const { restarts, restartedAtMs } = move.task;
    const next = this.#newId();
    this.#coming.add(next);
    this.#movedId = move.task.id;
    const { limit, now } = run;
    const options = { limit, now, id: next, delayMs: 0, restarts: { restarts, restartedAtMs } };
    tx.services.update(begun);
    replaceTask(tx, { old: move.task, service: begun }, { ...options, startFirst: true, cause: REBALANCE_CAUSE });
    return looks;
  }

  /** A service waits for another's moved task to exit, because it may need that room. */
  #roomFreeAt(tx: WriteTx, service: NormalizedService): UnixMs {
    const moved = tx.tasks.get(this.#movedId);
    if (moved === undefined || moved.serviceId === service.id || wantsToRun(moved.desiredState)) return 0;
    return isTerminatedOrLost(tx, moved) ? 0 : moved.meta.updatedAtMs + MOVE_MS_MAX;
  }

  /** Abandons a replacement that does not start in time, because its node was evidently not a better choice. */
  #waitFor(
    tx: WriteTx,
    { service, coming }: { readonly service: NormalizedService; readonly coming: NormalizedTask },
    run: Run,
  ): boolean {
    const until = run.stalls.deadline({ fromMs: progressAt(coming), limitMs: MOVE_MS_MAX });
    if (until > run.now) {
      this.#wakes.set(service.id, until);
      return true;
    }
    if (predecessorOf(tx, coming) !== undefined) return stopTask(tx, coming, run.limit) && this.#end(tx, service, run);
    // The slot has no other task, so this one stays, but no longer delays other services.
    if (this.#coming.delete(coming.id)) this.#retry();
    return this.#end(tx, service, run);
  }

  /** Cancels the service's remaining requested moves. */
  #end(tx: WriteTx, service: NormalizedService, run: Run): boolean {
    if (service.movesLeft === 0) return true;
    const ended = { ...service, movesLeft: 0 };
    if (!tx.fits(run.limit, [ended])) return false;
    tx.services.update(ended);
    return true;
  }
}

/** Whether more of the service's tasks should be moved. */
function wantsMoves({ movesLeft, spec }: NormalizedService): boolean {
  return movesLeft > 0 || spec.rebalance?.automatic === true;
}

/** Whether the task is a rebalancing replacement that is not running yet. */
function isComing(task: NormalizedTask): boolean {
  const isMove = task.cause === REBALANCE_CAUSE && task.replaces !== "";
  return isMove && wantsToRun(task.desiredState) && !isServing(task);
}

/** Returns when the next move may start: at once for requested moves, otherwise at the service's rate. */
function dueAt({ movesLeft, movedAtMs, spec }: NormalizedService): UnixMs {
  if (movesLeft > 0) return 0;
  const perMinute = spec.rebalance?.movesPerMinute ?? DEFAULTS.rebalanceMovesPerMinute;
  return perMinute === 0 ? Infinity : movedAtMs + MINUTE_MS / perMinute;
}
