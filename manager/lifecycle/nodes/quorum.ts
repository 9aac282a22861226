// Predicts whether the managers keep their quorum.

import { count, plural } from "../../../proto/base/text.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import type { MemberInfo } from "./members.ts";

export function remaining(left: number, total: number, noun: string): string {
  return left === 0 ? `no ${noun} remains` : `${left} of ${count(total, noun)} ${plural(left, "remains", "remain")}`;
}

/** Undefined unless a working voter fails. Managers that are down or locked are unreachable, and do not count. */
export function quorumImpact(members: readonly MemberInfo[], nodeIds: readonly string[]): Impact | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const working = voters.filter(({ isReachable }) => isReachable);
  const left = working.filter(({ nodeId }) => !nodeIds.includes(nodeId)).length;
  if (left === working.length) return undefined;
  const absent = voters.length - working.length;
  const already = absent === 0 ? "" : ` (${absent} ${plural(absent, "is", "are")} already down or locked)`;
  const remain = `${remaining(left, voters.length, "manager")}${already}`;
  const subject = { kind: "quorum", name: "quorum" };
  if (left > voters.length / 2)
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
      absent > 0
        ? 'bring back or unlock the managers that "tsswarm node ls" shows as unreachable'
        : 'run 3 or 5 managers that do not fail together: add one with "tsswarm node promote NODE"',
  });
}
