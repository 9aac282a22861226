// Does what volume moves (volumes/moves/) require of tasks. While the data is copied, each running task gets a
// placeholder on the target. For the final copy the tasks are replaced by ones that wait for the move. Neither counts as
// a restart.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { isJob } from "../../proto/model/service/mode.ts";
import { isOutdated } from "../../proto/model/task/outdated.ts";
import { isServing, wantsToRun } from "../../proto/model/task/state.ts";
import { PLACEHOLDER_CAUSE, isBeforeCommit, isPausing, isPlaceholder } from "../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../proto/model/volume/objects.ts";
import { type NewId, type Pass } from "../pass.ts";
import type { StoreEvent } from "../store/events.ts";
import type { WriteTx } from "../store/tx.ts";
import { mountsAny, tasksOnSource } from "../volumes/moves/tasks.ts";
import { newTask, replaceTask } from "./new-task.ts";
import { delayedUntil } from "./restart.ts";
import { slotOf, wasAssigned } from "./slots.ts";
import { versionAfter } from "./update/held-back.ts";

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
}

interface Pair {
  readonly old: NormalizedTask;
  readonly service: NormalizedService;
}

export class MoveTasksPass implements Pass {
  readonly name = "move tasks";
  readonly carriesOn = true;
  readonly #newId: NewId;
  /** Task IDs. */
  readonly #placeholders = new Set<string>();
  #hasChanged = true;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#hasChanged = true;
    if (event.kind === "task" && isPlaceholder(event.object)) this.#placeholders.add(event.object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (!this.#hasChanged) return null;
    const run = { now, limit };
    const moves = tx.volumeMoves.all().filter((move) => isBeforeCommit(move) && move.startedAtMs > 0);
    const isDone =
      moves.every((move) => tasksOnSource(tx, move).every(({ id }) => this.#task(tx, { id, move }, run))) &&
      [...this.#placeholders].every((id) => this.#placeholder(tx, { id, moves }, run));
    this.#hasChanged = !isDone;
    return isDone ? null : now;
  }

  /** Returns false if the transaction is full, as do the other methods. */
  #task(tx: WriteTx, { id, move }: { readonly id: string; readonly move: NormalizedVolumeMove }, run: Run): boolean {
    const task = tx.tasks.get(id);
    const service = task === undefined ? undefined : tx.services.get(task.serviceId);
    if (task === undefined || service === undefined || service.pendingDelete || !wantsToRun(task.desiredState))
      return true;
    if (isPausing(move)) return this.#replace(tx, { old: task, service }, run);
    return !isServing(task) || isJob(service.spec) || this.#prepare(tx, { old: task, service }, run);
  }

  /** Adds a placeholder, unless an update is about to replace the task on the source. */
  #prepare(tx: WriteTx, { old, service }: Pair, { limit, now }: Run): boolean {
    const slot = slotOf(tx, old);
    if (slot === undefined || old.slot === 0) return true;
    const { current, outgoing } = slot;
    const like = versionAfter(tx, service, old);
    const isAlone = current.id === old.id && outgoing === undefined;
    const hasStuckSuccessor =
      outgoing?.id === old.id && !isPlaceholder(current) && !wasAssigned(current) && current.status.error !== "";
    if (isAlone ? like === undefined && isOutdated(tx, old, service) : !hasStuckSuccessor) return true;
    const id = this.#newId();
    if (!tx.fits(limit, [current, { ...old, id }])) return false;
    if (hasStuckSuccessor) tx.tasks.remove(current.id);
    const { restarts, restartedAtMs } = old;
    const options = { id, now, delayMs: 0, restarts: { restarts, restartedAtMs }, cause: PLACEHOLDER_CAUSE };
    tx.tasks.create(newTask(tx, service, { ...options, slot: old.slot, replaces: old.id, like }));
    return true;
  }

  /** Deletes a placeholder that is no longer needed. It never had a container, so there is nothing to wait for. */
  #placeholder(
    tx: WriteTx,
    { id, moves }: { readonly id: string; readonly moves: readonly NormalizedVolumeMove[] },
    run: Run,
  ): boolean {
    const task = tx.tasks.get(id);
    if (task === undefined) {
      this.#placeholders.delete(id);
      return true;
    }
    const service = tx.services.get(task.serviceId);
    const before = tx.tasks.get(task.replaces);
    const move = moves.find(
      ({ sourceNodeId, volumes }) => before?.nodeId === sourceNodeId && mountsAny(before, volumes),
    );
    const isDesired = wantsToRun(task.desiredState) && service !== undefined && !service.pendingDelete;
    const isAtTarget = move !== undefined && (task.nodeId === "" || task.nodeId === move.targetNodeId);
    const isNeeded = isDesired && isAtTarget && before !== undefined && isServing(before);
    // A rollback can leave the task up to date and its placeholder outdated.
    if (isNeeded && (!isOutdated(tx, task, service) || isOutdated(tx, before, service))) return true;
    if (!tx.fits(run.limit, [task])) return false;
    const isLast = isDesired && (before === undefined || !wantsToRun(before.desiredState));
    if (isLast && !this.#replace(tx, { old: task, service }, run)) return false;
    tx.tasks.remove(id);
    return true;
  }

  #replace(tx: WriteTx, pair: Pair, run: Run): boolean {
    const { quickFailures, restarts, restartedAtMs } = pair.old;
    const delayMs = Math.max(0, delayedUntil(pair.old, run.now) - run.now);
    const counters = { restarts, restartedAtMs, ...(delayMs > 0 && { quickFailures }) };
    return replaceTask(tx, pair, { ...run, id: this.#newId(), delayMs, restarts: counters });
  }
}
