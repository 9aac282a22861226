// Does what volume moves (volumes/moves/) require of tasks. While the data is copied, each running task gets a
// placeholder on the target. For the final copy the tasks are replaced by ones that wait for the move. Neither counts
// as a restart. The waiting tasks keep the stopped version, because a newer one may be unable to return to the source.
// `volume restore --stop`, conversions and deploys that send files replace tasks in the same way.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { UPDATE_CAUSE } from "../../../proto/model/service/update-plan.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { TaskState, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import {
  PLACEHOLDER_CAUSE,
  isBeforeCommit,
  isMoveActive,
  isPausing,
  isPlaceholder,
} from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { mountsAny } from "../../../proto/model/volume/storage.ts";
import type { NewId, Pass, Run } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { tasksToStop } from "../volumes/backups/restore-stop.ts";
import { tasksBeforeSwap } from "../volumes/conversion/jobs.ts";
import { tasksOnSource } from "../volumes/moves/tasks.ts";
import { NO_RESTARTS, newTask, replaceTask, stopTask } from "./new-task.ts";
import { delayedUntil } from "./restart.ts";
import { slotOf, wasAssigned } from "./slots.ts";
import { type TaskVersion, isSuspended, versionAfter } from "./update/held-back.ts";
import { retrySlot } from "./update/retry-slot.ts";
import { changesIn, tasksOnOtherFiles } from "../volumes/sent-files.ts";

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
  /** The IDs of the tasks that wait to start, and may change a volume's files when they do. */
  readonly #senders = new Set<string>();
  #hasChanged = true;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#hasChanged = true;
    if (event.kind === "task" && isPlaceholder(event.object)) this.#placeholders.add(event.object.id);
    if (event.kind !== "task") return;
    const { desiredState, id, spec } = event.object;
    const isSender = desiredState === TaskState.READY && changesIn(spec.container.mounts).length > 0;
    if (isSender && event.action !== "remove") this.#senders.add(id);
    else this.#senders.delete(id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (!this.#hasChanged) return null;
    const run = { now, limit };
    const moves = tx.volumeMoves.all().filter((move) => isBeforeCommit(move) && move.startedAtMs > 0);
    const senders = [...this.#senders].flatMap((id) => tx.tasks.get(id) ?? []);
    const isDone =
      [...tasksToStop(tx), ...tasksBeforeSwap(tx), ...tasksOnOtherFiles(tx, senders)].every(({ id }) =>
        this.#task(tx, { id }, run),
      ) &&
      moves.every((move) => tasksOnSource(tx, move).every(({ id }) => this.#task(tx, { id, move }, run))) &&
      [...this.#placeholders].every((id) => this.#placeholder(tx, { id, moves }, run)) &&
      tx.volumeMoves.all().every((move) => excludedFromTarget(tx, move).every((pair) => this.#admit(tx, pair, run)));
    this.#hasChanged = !isDone;
    return isDone ? null : now;
  }

  /** Returns false if the transaction is full, as do the other methods. */
  #task(tx: WriteTx, { id, move }: { readonly id: string; readonly move?: NormalizedVolumeMove }, run: Run): boolean {
    const task = tx.tasks.get(id);
    const service = task === undefined ? undefined : tx.services.get(task.serviceId);
    if (task === undefined || service === undefined || service.pendingDelete || !wantsToRun(task.desiredState))
      return true;
    if (move === undefined || isPausing(move)) return this.#replace(tx, { old: task, service }, { ...run, like: task });
    return !isServing(task) || isJob(service.spec) || this.#prepare(tx, { old: task, service }, run);
  }

  /**
   * Adds a placeholder, unless an update is about to replace the task on the source. The successor that a paused update
   * has prepared is withdrawn first.
   */
  #prepare(tx: WriteTx, { old, service }: Pair, { limit, now }: Run): boolean {
    const slot = slotOf(tx, old);
    if (slot === undefined || old.slot === 0) return true;
    const { current, outgoing } = slot;
    if (isSuspended(slot, service) && wasAssigned(current)) {
      if (!tx.fits(limit, [service, current])) return false;
      retrySlot(tx, service, slot);
      return stopTask(tx, current, limit);
    }
    const like = heldVersionOf(tx, { old, service });
    const isAlone = current.id === old.id && outgoing === undefined;
    const hasStuckSuccessor =
      outgoing?.id === old.id && !isPlaceholder(current) && !wasAssigned(current) && current.status.error !== "";
    if (isAlone ? like === undefined && isOutdated(tx, old, service) : !hasStuckSuccessor) return true;
    const id = this.#newId();
    if (!tx.fits(limit, [service, current, { ...old, id }])) return false;
    if (hasStuckSuccessor) {
      retrySlot(tx, service, slot);
      tx.tasks.remove(current.id);
    }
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
    if (isLast && !this.#replace(tx, { old: task, service }, { ...run, like: before })) return false;
    tx.tasks.remove(id);
    return true;
  }

  /** Applies the new placement, as a step of the update unless that is held. */
  #admit(tx: WriteTx, pair: Pair, run: Run): boolean {
    const like = heldVersionOf(tx, pair);
    const version = like === undefined ? { cause: UPDATE_CAUSE } : { like };
    return replaceTask(tx, pair, { ...run, ...version, id: this.#newId(), delayMs: 0, restarts: NO_RESTARTS });
  }

  #replace(tx: WriteTx, pair: Pair, run: Run & { readonly like: NormalizedTask | undefined }): boolean {
    const { service } = pair;
    const like = run.like && !isJob(service.spec) && isOutdated(tx, run.like, service) ? run.like : undefined;
    const { quickFailures, restarts, restartedAtMs } = pair.old;
    const delayMs = Math.max(0, delayedUntil(pair.old, run.now) - run.now);
    const counters = { restarts, restartedAtMs, ...(delayMs > 0 && { quickFailures }) };
    return replaceTask(tx, pair, { ...run, id: this.#newId(), delayMs, restarts: counters, like });
  }
}

/**
 * While an update is held, a successor keeps the task's version. It still gets the service's latest placement, because
 * the old one may exclude the move's target.
 */
function heldVersionOf(tx: ReadTx, { old, service }: Pair): TaskVersion | undefined {
  const like = versionAfter(tx, service, old);
  return like && { ...like, spec: { ...like.spec, placement: service.spec.task.placement } };
}

/**
 * The tasks that wait for a committed move, and whose own placement excludes its target while their service's does not.
 */
function excludedFromTarget(tx: ReadTx, move: NormalizedVolumeMove): readonly Pair[] {
  const target = move.committed && isMoveActive(move) ? tx.nodes.get(move.targetNodeId) : undefined;
  if (target === undefined) return [];
  return move.services
    .flatMap((name) => liveServiceNamed(tx, name) ?? [])
    .filter(({ spec }) => meetsPlacement(target, spec.task.placement))
    .flatMap((service) => tx.tasks.byService(service.id).map((old) => ({ old, service })))
    .filter(({ old }) => wantsToRun(old.desiredState) && old.nodeId === "" && old.replaces === "")
    .filter(({ old }) => mountsAny(old, move.volumes) && !meetsPlacement(target, old.spec.placement));
}
