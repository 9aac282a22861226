// The first stage of a deployment whose volumes must share a node: its moves, one at a time. A move loses nothing, so a
// later failure does not undo those that have ended.

import { printDuration } from "../../../../proto/base/units.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { GatheringMove } from "../../../../proto/gen/stack-failover.ts";
import { type Note, compose, quoted } from "../../../../proto/model/note.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { CANCELLED, isMoveActive } from "../../../../proto/model/volume/move.ts";
import { copyId, isHome } from "../../../mechanisms/volumes/copies.ts";
import { checkMove } from "../../../mechanisms/volumes/moves/check.ts";
import { groupsOn } from "../../../mechanisms/volumes/moves/group.ts";
import { failMove, isReversible } from "../../../mechanisms/volumes/moves/outcome.ts";
import { newMove } from "../../../mechanisms/volumes/moves/start.ts";
import { failedDeployment, withDeploymentState } from "../deployments.ts";
import { type Turn, attempt, updateDeployment, write } from "../rollout/turn.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { sameButPlacement } from "../../../../proto/model/task/version.ts";

/** Whether the rest of the deployment must wait. Call it in every state, because it also cancels a move. */
export function awaitsGathering(turn: Turn): boolean {
  const { deployment, now, tx } = turn;
  const { gathering, hasDefaultTimeout, state, timeoutMs } = deployment;
  const [next, ...later] = gathering;
  if (next === undefined || state === DeploymentState.STORING) return false;
  const move = tx.volumeMoves.get(next.moveId);
  const isMoving = move !== undefined && isMoveActive(move);
  if (state !== DeploymentState.DEPLOYING)
    write(turn, () => {
      if (isMoving && isReversible(tx, move)) tx.volumeMoves.update(failMove(tx, move, { ...CANCELLED, now }));
      tx.deployments.update({ ...deployment, gathering: [] });
    });
  // Without the user's timeout, only the move's stall limits apply, because the time depends on the data.
  else if (turn.isOverdue && hasDefaultTimeout !== true)
    fail(turn, next, compose(`not done after ${printDuration(timeoutMs)}`));
  else if (isMoving) return true;
  // A move also fails if a task does not start afterwards, which may be what this deploy repairs.
  else if (hasArrived(turn, next)) {
    const timed = hasDefaultTimeout === true ? withDeploymentState(deployment, state, now) : deployment;
    updateDeployment(turn, { ...timed, gathering: later });
  } else if (next.moveId !== "") fail(turn, next, quoted(move?.error || "it was interrupted"));
  else {
    const reason = attempt(turn, () => begin(turn, next, later));
    if (reason !== undefined) fail(turn, next, reason);
  }
  return true;
}

function hasArrived({ tx }: Turn, { fromNodeId, toNodeId, volume: name }: GatheringMove): boolean {
  const [from, to] = [fromNodeId, toNodeId].map((nodeId) => tx.volumes.get(copyId({ name, nodeId })));
  return to !== undefined && !to.stale && (isHome(to) || (to.hasData && from?.stale !== false));
}

function begin({ deployment, newId, now, tx }: Turn, next: GatheringMove, later: readonly GatheringMove[]): void {
  const [source, target] = [tx.nodes.get(next.fromNodeId), tx.nodes.get(next.toNodeId)];
  if (source === undefined || target === undefined) throw preconditionError("one of the two nodes was removed");
  const group = groupsOn(tx, source)([next.volume]);
  checkMove(tx, { group, name: next.volume, target });
  const move = { ...newMove(group, { id: newId(), now, target }), author: deployment.author };
  tx.volumeMoves.create(move);
  // A change of placement alone replaces no task, so it never counts as having run. A rollback to the placement before it
  // could exclude the volume's new node.
  for (const service of new Set(group.members.map((member) => member.service))) {
    const working = workingSpecOf(service);
    if (working !== undefined && sameButPlacement(working.task, service.spec.task))
      tx.services.update({ ...service, workingSpec: service.spec });
  }
  tx.deployments.update({ ...deployment, gathering: [{ ...next, moveId: move.id }, ...later] });
}

function fail(turn: Turn, { volume }: GatheringMove, reason: Note): void {
  // No step has started, so even with --no-rollback there is nothing to leave as it is.
  const failing = { ...turn.deployment, noRollback: false };
  updateDeployment(turn, failedDeployment(failing, compose(`the move of volume ${volume} failed: `, reason), turn.now));
}
