// Converts Raft members to the form that the control API and the daemon use.

import type { ManagerMember } from "../types.ts";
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
