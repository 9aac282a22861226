// Checks that a healthy task is never stopped for an unprepared replacement, or by a rollback to its own release. Stops
// caused by scaling down, a drain or a lost node are not checked here.

import { UpdateStatus_State } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { type Change, isHealthy, keepsTasks, slotOf, titleOf, wanted } from "./change.ts";
import { releaseOf } from "./specs.ts";

export function checkStops(change: Change): void {
  const { before, after, containers, count, fail } = change;
  for (const task of wanted(before)) {
    if (after.tasks.get(task.id)?.desiredState !== TaskState.SHUTDOWN) continue;
    if (!isHealthy(change, task) || ![before, after].every(({ nodes }) => keepsTasks(nodes.get(task.nodeId)))) continue;
    count("healthy tasks stopped for a successor");
    const others = wanted(after).filter((other) => slotOf(other) === slotOf(task));
    if (!others.some(({ id }) => containers.wasPrepared(id)))
      fail(
        "stopped too early",
        `${titleOf(task)} is stopped for ${others.map(titleOf).join() || "nothing"}, which is not prepared`,
      );
    const release = releaseOf(task.spec);
    const isRollingBack = [before, after].every(
      ({ service: { spec, updateStatus: status } }) =>
        status?.state === UpdateStatus_State.ROLLBACK_STARTED &&
        status.reason !== "" &&
        releaseOf(spec.task) === release,
    );
    // A move that a drain began may end after the node is active again.
    if (isRollingBack && !others.some(({ cause }) => cause === "drain"))
      fail("stopped by rollback", `${titleOf(task)} is stopped by a rollback to its own release`);
  }
}

/** Counts the successors for which a healthy task must not be stopped. */
export function countFailedSuccessors({ before, after, count }: Change): void {
  for (const task of after.tasks.values()) {
    const old = before.tasks.get(task.id)?.status;
    const { state, error } = task.status;
    if (task.cause !== "update") continue;
    if (state === TaskState.REJECTED && old?.state !== state) count("successors that were rejected");
    if (state < TaskState.ASSIGNED && error !== "" && (old?.error ?? "") === "")
      count("successors that could not be placed");
  }
}
