// Checks that a slot that cannot run does not block other slots, that a full disk is avoided if another node has space,
// and that `why` explains a start-first update that waits for its own old task.

import { why } from "../../../manager/features/why/why.ts";
import { NodeSpec_Availability, UpdateConfig_Order } from "../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isRollback, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import {
  type Change,
  type Snapshot,
  created,
  isHealthy,
  reactionOf,
  slotOf,
  takesTasks,
  titleOf,
  wanted,
} from "./change.ts";
import { isGood, isOnePerNode, releaseOf } from "./specs.ts";

/** The limit on new tasks per second, over all services. */
const TASKS_PER_SECOND_MAX = 200;

export class ProgressChecks {
  /** Ids of tasks that were assigned to a node whose disk was known to be full. */
  readonly #doomed = new Set<string>();
  /** Ids of tasks that waited for the host port or the reservation of their predecessor. */
  readonly #blocked = new Set<string>();
  #second = { number: 0, tasks: 0 };

  look(change: Change): void {
    this.#checkLoop(change);
    this.#checkPlacement(change);
    this.#checkWhy(change);
    this.#checkHoldUp(change);
    const { before, after, count } = change;
    const hasBegun = isUpdateInProgress(after.service.updateStatus) && !isUpdateInProgress(before.service.updateStatus);
    const isOnPausedNode = ({ slot, nodeId }: NormalizedTask): boolean =>
      slot === 0 && after.nodes.get(nodeId)?.spec.availability === NodeSpec_Availability.PAUSE;
    if (hasBegun && wanted(before).some(isOnPausedNode)) count("global updates with a task on a paused node");
  }

  /** Passes that undo each other's work would keep the run from ever ending. */
  #checkLoop(change: Change): void {
    const number = Math.floor(change.now.atMs / 1_000);
    if (number !== this.#second.number) this.#second = { number, tasks: 0 };
    for (const task of created(change)) {
      this.#second.tasks += 1;
      if (this.#second.tasks > TASKS_PER_SECOND_MAX)
        change.fail("loop", `tasks are replaced without end, such as ${titleOf(task)}`);
    }
  }

  #checkPlacement({ before, after, count, fail }: Change): void {
    const isFull = (id: string): boolean =>
      [before, after].every(({ nodes }) => nodes.get(id)?.description.diskNearlyFull === true);
    for (const task of wanted(after)) {
      const earlier = before.tasks.get(task.id)?.status.state ?? TaskState.NEW;
      if (task.status.state < TaskState.ASSIGNED || earlier >= TaskState.ASSIGNED) continue;
      if (isFull(task.nodeId)) this.#doomed.add(task.id);
      const ids = [...after.nodes.keys()];
      if (task.slot === 0 || isOnePerNode(task.serviceName) || !ids.some(isFull)) continue;
      count("tasks placed while a disk was full");
      const free = ids.find((id) => [before, after].every(({ nodes }) => takesTasks(nodes.get(id))));
      if (isFull(task.nodeId) && free !== undefined)
        fail("full disk", `${titleOf(task)} is placed on ${task.nodeId}, whose disk is full, though ${free} has room`);
    }
  }

  #checkWhy(change: Change): void {
    const { after, count, fail, view } = change;
    if (!isOnePerNode(after.service.spec.name) || !isStartFirst(after)) return;
    if (!isUpdateInProgress(after.service.updateStatus)) return;
    for (const task of wanted(after)) {
      if (!isUnplaced(task) || !isGood(task.spec) || this.#blocked.has(task.id)) continue;
      const old = wanted(after).find((other) => slotOf(other) === slotOf(task) && isHealthy(change, other));
      if (old === undefined || !takesTasks(after.nodes.get(old.nodeId))) continue;
      this.#blocked.add(task.id);
      if (task.cause !== "update" || releaseOf(task.spec) !== releaseOf(after.service.spec.task)) continue;
      const clock = { now: () => task.status.atMs, sleep: () => Promise.resolve() };
      void why({ store: { view: () => view }, clock }, { ref: task.id }, LOCAL).then(({ tasks: [answer] }) => {
        // The scheduler has not yet seen that a node has become free.
        if (answer?.verdicts.some(({ accepted }) => accepted) === true) return;
        count("start-first successors blocked by their predecessor");
        const said = [answer?.reason, ...(answer?.remedies ?? [])].join("; ");
        if (!said.includes("stop-first")) fail("why", `of ${titleOf(task)} it says only: ${said}`);
      });
    }
  }

  /** Checks an update to a good release that gives up because of one task. */
  #checkHoldUp(change: Change): void {
    const { before, after, fail } = change;
    const { task: spec } = before.service.spec;
    if (reactionOf(change) === undefined || !isGood(spec)) return;
    const reason = after.service.updateStatus?.reason ?? "";
    const blamed = [...before.tasks.values()].find(({ id }) => reason.includes(id));
    if (blamed === undefined || (this.#blocked.has(blamed.id) && isStartFirst(before))) return;
    if (!isUnplaced(blamed) && !(this.#doomed.has(blamed.id) && blamed.status.state === TaskState.REJECTED)) return;
    // Behind a canary the other slots are meant to wait.
    if ((before.service.updateStatus?.canary ?? 0) > 0) return;
    const waiting = wanted(before).find(
      (task) =>
        isHealthy(change, task) &&
        releaseOf(task.spec) !== releaseOf(spec) &&
        takesTasks(before.nodes.get(task.nodeId)) &&
        slotOf(task) !== slotOf(blamed) &&
        !wanted(before).some(({ replaces }) => replaces === task.id),
    );
    // With start-first, no slot of a service that has one task per node may be able to proceed.
    if (waiting === undefined || (isStartFirst(before) && isOnePerNode(waiting.serviceName))) return;
    const check = isUnplaced(blamed) ? "held up by an unplaced slot" : "held up by a full disk";
    fail(check, `${titleOf(waiting)} could be updated, but: ${reason}`);
  }
}

function isUnplaced({ status }: NormalizedTask): boolean {
  return status.state < TaskState.ASSIGNED && status.error !== "";
}

function isStartFirst({ service: { spec, updateStatus } }: Snapshot): boolean {
  return (isRollback(updateStatus) ? spec.rollback : spec.update).order === UpdateConfig_Order.START_FIRST;
}
