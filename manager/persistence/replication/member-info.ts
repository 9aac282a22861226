// Converts Raft members to the form that the control API and the daemon use.

import type { VoterHealth } from "../../../proto/model/node-health.ts";
import type { MemberView } from "./group-log.ts";

export function managerMembers(members: readonly MemberView[]): readonly ManagerMember[] {
  return members.map(({ addr, isDiskFull, isLeader, isLearner, isSelf, nodeId, program, reachable }) => ({
    nodeId,
    addr,
    isLeader,
    isLearner,
    isSelf,
    isReachable: reachable || isSelf,
    isDiskFull,
    version: program?.version ?? "",
  }));
}

export interface ManagerMember extends VoterHealth {
  readonly nodeId: string;
  /** host:port */
  readonly addr: string;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
  /** A learner does not count toward the quorum yet. */
  readonly isLearner: boolean;
  /** The tsswarm version that it last reported, or empty if unknown. */
  readonly version: string;
}
