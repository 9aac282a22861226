// Predicts whether the managers keep their quorum.

import { count, plural } from "../../../proto/base/text.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { canVote, spareVotes, voterFault } from "../../../proto/model/node-health.ts";
import type { MemberInfo } from "./members.ts";

export function remaining(left: number, total: number, noun: string): string {
  return left === 0 ? `no ${noun} remains` : `${left} of ${count(total, noun)} ${plural(left, "remains", "remain")}`;
}

/** Undefined unless a working voter fails. Managers that are down, locked or out of disk space do not count. */
export function quorumImpact(members: readonly MemberInfo[], nodeIds: readonly string[]): Impact | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const after = voters.map((voter) => (nodeIds.includes(voter.nodeId) ? { ...voter, isReachable: false } : voter));
  const left = after.filter(canVote).length;
  if (left === voters.filter(canVote).length) return undefined;
  const absent = voters.filter((voter) => voterFault(voter) === "unreachable").length;
  const full = voters.filter((voter) => voterFault(voter) === "disk-full").length;
  const causes = [
    ...(absent > 0 ? [`${absent} ${plural(absent, "is", "are")} already down or locked`] : []),
    ...(full > 0
      ? [`${full} cannot store changes, because ${plural(full, "its disk is", "their disks are")} full`]
      : []),
  ];
  const remain = `${remaining(left, voters.length, "manager")}${causes.length > 0 ? ` (${causes.join("; ")})` : ""}`;
  const repairs = [
    ...(absent > 0 ? ['bring back or unlock the managers that "tsswarm node ls" shows as unreachable'] : []),
    ...(full > 0 ? ['free disk space on the managers that "tsswarm node ls" names'] : []),
  ];
  const subject = { kind: "quorum", name: "quorum" };
  if (spareVotes(after) >= 0)
    return Impact.create({
      ...subject,
      outcome: Impact_Outcome.DEGRADED,
      detail: `${remain}, which is enough`,
      remedy: "after the failure, bring back or replace the managers that are down",
    });
  return Impact.create({
    ...subject,
    outcome: Impact_Outcome.LOST,
    detail: `${remain}, so no task is replaced`,
    remedy:
      repairs.join(", and ") ||
      'run 3 or 5 managers that do not fail together: add one with "tsswarm node promote NODE"',
  });
}
