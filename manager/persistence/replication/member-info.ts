// Converts Raft members to the form that the control API and the daemon use.

import type { MemberView } from "./group-log.ts";

export function managerMembers(members: readonly MemberView[]): readonly ManagerMember[] {
  return members.map(({ addr, isLeader, isLearner, isSelf, nodeId, program, reachable }) => ({
    nodeId,
    addr,
    isLeader,
    isLearner,
    isSelf,
    isReachable: reachable || isSelf,
    version: program?.version ?? "",
  }));
}

export interface ManagerMember {
  readonly nodeId: string;
  /** host:port */
  readonly addr: string;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
  readonly isReachable: boolean;
  /** A learner does not count toward the quorum yet. */
  readonly isLearner: boolean;
  /** The tsswarm version that it last reported, or empty if unknown. */
  readonly version: string;
}
