// A node's health: what keeps a manager from counting toward the quorum, and a node from being chosen for new data.
// Quorum checks, predictions, placement and clients all decide by these functions, so that they agree. Pure.

import { isReason } from "../base/reason.ts";
import { ManagerStatus_Reachability } from "../gen/objects.ts";
import type { VolumeJobStatus } from "../gen/volume-jobs.ts";
import type { NormalizedNode } from "./objects.ts";

export interface VoterHealth {
  readonly isReachable: boolean;
  /**
   * Its Raft log cannot grow. It still responds to heartbeats, but can neither store a change nor vote. The log has
   * preallocated room, so this may begin long after the disk has filled.
   */
  readonly isDiskFull: boolean;
}

export type VoterFault = "unreachable" | "disk-full";

export function voterFault({ isDiskFull, isReachable }: VoterHealth): VoterFault | undefined {
  if (!isReachable) return "unreachable";
  return isDiskFull ? "disk-full" : undefined;
}

export function canVote(voter: VoterHealth): boolean {
  return voterFault(voter) === undefined;
}

/** How many more of the voters may fail. Negative if they have no quorum. */
export function spareVotes(voters: readonly VoterHealth[]): number {
  return voters.filter(canVote).length - (Math.floor(voters.length / 2) + 1);
}

/** For a node from the control API, because reachability is not stored. */
export function voterOf({ managerStatus }: NormalizedNode): VoterHealth {
  return {
    isReachable: managerStatus?.reachability === ManagerStatus_Reachability.REACHABLE,
    isDiskFull: managerStatus?.isDiskFull === true,
  };
}

/** "m2 cannot be reached, and the disk is full on m3". Empty if all can vote. */
export function voterFaultsText<V extends VoterHealth>(voters: readonly V[], nameOf: (voter: V) => string): string {
  const names = (fault: VoterFault): string =>
    voters
      .filter((voter) => voterFault(voter) === fault)
      .map(nameOf)
      .sort()
      .join(", ");
  const [unreachable, full] = [names("unreachable"), names("disk-full")];
  return [unreachable && `${unreachable} cannot be reached`, full && `the disk is full on ${full}`]
    .filter((part) => part !== "")
    .join(", and ");
}

/**
 * Whether the disk is full or nearly so. Such a node is the last choice for new data. It keeps what it has until
 * something fails there, because volumes with a size are preallocated.
 */
export function isLowOnDisk({ description, managerStatus }: NormalizedNode): boolean {
  return description.diskNearlyFull || managerStatus?.isDiskFull === true;
}

/**
 * Whether the latest attempt of the node's job failed because the node's disk is full. The reason alone could also be
 * from its peer, or from a volume that the next attempt enlarges.
 */
export function hasRunOutOfSpace(node: NormalizedNode, { error, why }: VolumeJobStatus): boolean {
  return isLowOnDisk(node) && error !== "" && isReason(why, "no-space");
}
