// The full disks that would keep a failover from working. They change a group's status but do not end its lease, so that
// the failover still happens once there is space. Read-only.

import { hasRunOutOfSpace, spareVotes, voterFaultsText } from "../../../../proto/model/node-health.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** A node that cannot record a transfer can neither record a promotion nor create a container. */
export function isTooFullToTakeOver(
  tx: ReadTx,
  homes: readonly NormalizedVolumeCopy[],
  standby: NormalizedNode,
): boolean {
  return homes
    .flatMap(({ id }) => tx.volumeJobs.byOwner(id))
    .some(
      (job) => job.nodeId === standby.id && job.work?.$case === "replicate" && hasRunOutOfSpace(standby, job.status),
    );
}

export function whyDisksPreventFailover(
  tx: ReadTx,
  homes: readonly NormalizedVolumeCopy[],
  standby: NormalizedNode,
): string | undefined {
  if (isTooFullToTakeOver(tx, homes, standby))
    return `the disk of its standby ${nodeName(standby)} is full, so free space there or add a node`;
  const voters = tx.nodes
    .all()
    .filter(({ managerStatus }) => managerStatus !== undefined)
    .map((node) => ({
      node,
      isReachable: !isDown(node) && node.id !== homes[0]?.nodeId,
      isDiskFull: node.managerStatus?.isDiskFull === true,
    }));
  const full = voters.filter(({ isDiskFull, isReachable }) => isDiskFull && isReachable);
  if (full.length === 0 || spareVotes(voters) >= 0) return undefined;
  return `the loss of its node would also lose the quorum while ${voterFaultsText(full, ({ node }) => nodeName(node))}`;
}
