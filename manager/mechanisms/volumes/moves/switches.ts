// Finds the volumes that can switch to a replica before their host shuts down. A switch is an ordinary move.

import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { volumeReplicasOf } from "../../../../proto/model/volume/replica-health.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyOn } from "../copies.ts";
import { type MoveGroup, desiredTasksOf } from "./group.ts";
import { whyStuck } from "./source.ts";
import { homeGroupsOn } from "./start.ts";
import { whyUnfit } from "./target.ts";

export interface Switch {
  readonly group: MoveGroup;
  readonly target: NormalizedNode;
}

/** The target has a complete replica of every volume in the group, and can run its tasks. */
export function switchesOn(tx: ReadTx, node: NormalizedNode): readonly Switch[] {
  return homeGroupsOn(tx, node).flatMap((group) => {
    if (!canLeave(tx, group)) return [];
    const [first = [], ...others] = group.volumes.map((name) => replicaNodeIds(tx, copyOn(tx, node, name)));
    // Only the standby is known to have room beside the node's other volumes.
    const standbyId = copyOn(tx, node, group.volumes[0] ?? "").protection?.standbyNodeId;
    const target = first
      .toSorted((a, b) => Number(b === standbyId) - Number(a === standbyId))
      .filter((id) => others.every((ids) => ids.includes(id)))
      .flatMap((id) => tx.nodes.get(id) ?? [])
      .find((each) => whyUnfit(tx, group, each) === undefined);
    return target === undefined ? [] : [{ group, target }];
  });
}

/** Whether the group has tasks that would be down with its node, and can move. */
export function canLeave(tx: ReadTx, group: MoveGroup): boolean {
  return group.members.some((member) => desiredTasksOf(tx, member).length > 0) && whyStuck(tx, group) === undefined;
}

/** The nodes whose replica is complete and follows this home, the freshest first. */
export function replicaNodeIds(tx: ReadTx, home: NormalizedVolumeCopy): readonly string[] {
  const following = tx.volumeJobs.byOwner(home.id).map(({ nodeId }) => nodeId);
  return volumeReplicasOf(home, tx.volumes.byName(home.name))
    .filter(({ disk, nodeId }) => (disk?.replicatedAtMs ?? 0) > 0 && following.includes(nodeId))
    .map(({ nodeId }) => nodeId);
}
