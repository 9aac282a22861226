// Stops a task once its standby is placed and prepared, so that a healthy task is never stopped for a successor that
// cannot start. Standbys are used by stop-first updates and by moves in which the two tasks must not
// overlap. The restart pass starts the standby after the task has exited.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { canSpareTask, isMoveCause } from "../../../proto/model/service/move-plan.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { slotLabel } from "../../../proto/model/task/name.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { UPDATE_CAUSE, currentPlan, isPaused, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { Stalls } from "../../operations/stall-clock.ts";
import { type NewId, type Pass, type StepResult, type TimedRun, earlier, visit } from "../passes/pass.ts";
import { isAheadOfFollowed } from "../placement/followers.ts";
import { predecessorOf, stopsBefore } from "../placement/standby.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { earlierWriters } from "../volumes/writers.ts";
import { replaceTask, stopTask } from "./new-task.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { delayedUntil } from "./restart.ts";
import { slotOf, wasAssigned } from "./slots.ts";
import { sparedUntil } from "./update/probation.ts";

interface Handover {
  readonly service: NormalizedService;
  readonly standby: NormalizedTask;
  readonly outgoing: NormalizedTask;
}

export class HandoverPass implements Pass {
  readonly name = "handover";
  readonly #newId: NewId;
  /** Slot keys. */
  readonly #dirty = new Set<string>();
  /** Slots with a replacement in progress, and when the successor's restart delay or its version's probation ends. */
  readonly #open = new Map<string, UnixMs | null>();
  /** IDs of the services that can spare no task for a move, so that their tasks are counted once per change. */
  readonly #atMinimum = new Set<string>();
  #hasChanged = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#hasChanged = true;
    if (event.kind !== "task") return;
    const { desiredState, replaces } = event.object;
    if (replaces !== "" && wantsToRun(desiredState)) this.#dirty.add(slotKey(event.object));
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    for (const [key, at] of this.#open) if (this.#hasChanged || (at !== null && at <= now)) this.#dirty.add(key);
    if (this.#hasChanged) this.#atMinimum.clear();
    this.#hasChanged = false;
    return visit(tx, this.#dirty, (key) => this.#slot(tx, key, { now, limit, stalls }))
      ? earlier([...this.#open.values()])
      : now;
  }

  #slot(tx: WriteTx, key: string, run: TimedRun): StepResult {
    this.#open.delete(key);
    const { current: standby, outgoing } = slotOf(tx, key) ?? {};
    const service = standby === undefined ? undefined : tx.services.get(standby.serviceId);
    if (standby === undefined || outgoing === undefined || service === undefined || service.pendingDelete) return 1;
    if (isPlaceholder(standby)) return 1;
    const due = delayedUntil(standby, run.now);
    this.#open.set(key, due > run.now ? due : null);
    const writer = earlierWriters(tx, service, standby).find(({ task }) => task.id === outgoing.id);
    if (writer === undefined ? stopsBefore(tx, service, standby) === undefined : writer.lostMount !== undefined)
      return 1;
    if (standby.desiredState !== TaskState.READY && !wasAssigned(standby)) {
      // The successor was created when the two tasks could overlap, so its desired state is RUNNING. A desired state
      // never decreases, so the successor is replaced with a standby.
      const { restarts, restartedAtMs } = standby;
      const options = { ...run, id: this.#newId(), delayMs: 0, restarts: { restarts, restartedAtMs } };
      return replaceTask(tx, { old: standby, service }, options) ? 1 : "full";
    }
    // The update pass will replace or withdraw it.
    if (standby.cause === UPDATE_CAUSE && isOutdated(tx, standby, service)) return 1;
    const handover = { service, standby, outgoing };
    if (due > run.now || !isPrepared(tx, handover) || isAheadOfFollowed(tx, standby)) return 1;
    const isMove = isMoveCause(standby.cause) && !isOnDownNode(tx, outgoing);
    if (isMove && this.#atMinimum.has(service.id)) return 1;
    if (!mayStopNow(tx, handover)) {
      if (isMove) this.#atMinimum.add(service.id);
      return tx.tasks.byService(service.id).length;
    }
    const until = sparedUntil(tx, { current: standby, outgoing }, run.stalls);
    if (until === undefined) return stopTask(tx, outgoing, run.limit) ? 1 : "full";
    this.#open.set(key, until);
    return tx.tasks.byService(service.id).length;
  }
}

function isPrepared(tx: ReadTx, { standby }: Handover): boolean {
  if (!wasAssigned(standby)) return false;
  const node = tx.nodes.get(standby.nodeId);
  const isUp = node?.status.state === NodeStatus_State.READY && !node.description.shuttingDown;
  return isUp && (standby.status.state === TaskState.READY || standby.status.state === TaskState.STARTING);
}

/** Whether the service can do without one more task. */
function mayStopNow(tx: ReadTx, { service, standby, outgoing }: Handover): boolean {
  if (isOnDownNode(tx, outgoing)) return true;
  if (isMoveCause(standby.cause)) return canSpareTask(service.spec, tx.tasks.byService(service.id));
  if (standby.cause !== UPDATE_CAUSE) return true;
  return !isPaused(service.updateStatus) && isWithinParallelism(tx, service, standby);
}

/**
 * Whether the update's parallelism lets one more task stop. Standbys that waited for an image or a node can all become
 * ready at once, even after their update has ended, so the limit is checked here too. Slots that the update has given
 * up on do not block the slots that it is working on.
 */
function isWithinParallelism(tx: ReadTx, service: NormalizedService, standby: NormalizedTask): boolean {
  const { parallelism } = currentPlan(service);
  if (parallelism === Infinity) return true;
  const { updateStatus: status } = service;
  const givenUp = new Set(isUpdateInProgress(status) ? [...status.failedSlots, ...status.forgivenSlots] : []);
  if (givenUp.has(slotLabel(standby))) givenUp.clear();
  const down = tx.tasks
    .byService(service.id)
    .filter((task) => task.cause === UPDATE_CAUSE && task.replaces !== "" && wantsToRun(task.desiredState))
    .filter((task) => task.status.state < TaskState.RUNNING && predecessorOf(tx, task) === undefined)
    .filter((task) => !givenUp.has(slotLabel(task)) && !isOnDownNode(tx, task));
  return down.length < parallelism;
}
