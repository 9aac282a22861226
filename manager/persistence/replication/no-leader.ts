// Builds the error for a cluster without a leader: which managers are reachable and how to recover.

import { SwarmError, hasReason, unavailable } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import { plural } from "../../../proto/base/text.ts";
import type { Cluster } from "../../../proto/gen/objects.ts";
import type { GroupLog, MemberView } from "./group-log.ts";
import type { Member } from "./membership.ts";
import { fullDisksNote, isBlockedByDisks } from "./membership-view.ts";

/** `nameOf` returns a node's display name. */
export function noLeaderError(
  log: Pick<GroupLog, "diskFull" | "members">,
  nameOf: (nodeId: string) => string,
  cluster?: Pick<Cluster, "spec">,
): SwarmError {
  const members = log.members();
  const names = (list: readonly Member[]): string => joinNames(list.map(({ nodeId }) => nameOf(nodeId)));
  const others = members.filter((member) => !member.isSelf);
  const disks = fullDisksNote(others, names);
  // A manager must store its vote to take part in an election.
  if (log.diskFull !== undefined)
    return leaderless(
      `this manager has no leader and cannot take part in an election, because its disk is full: ${log.diskFull}${disks}`,
    );
  const voters = members.filter((member) => !member.isLearner);
  if (voters.length === 0)
    return unavailable(
      "this manager is still joining and has no cluster state yet; try again shortly, or check that the other managers can reach its --advertise-addr",
    );
  const reachable = voters.filter((member) => member.reachable || member.isSelf);
  const silent = voters.filter((member) => !reachable.includes(member));
  const count = `${reachable.length} of ${voters.length} managers ${plural(reachable.length, "is", "are")} reachable`;
  if (reachable.length > voters.length / 2) {
    const who = silent.length === 0 ? names(reachable) : `${names(reachable)}; ${names(silent)} ${areNot(silent)}`;
    if (isBlockedByDisks(members))
      return leaderless(`the cluster has no leader: ${count} (${who}), but too few can store a vote${disks}`);
    return leaderless(
      `the cluster has no leader yet: ${count} (${who}), and one of them is about to be elected; try again shortly`,
    );
  }
  const who = `${reachable.length === 0 ? "" : `${names(reachable)}; `}${names(silent)} ${areNot(silent)}`;
  const unlock = cluster?.spec?.autolock === true ? " and run `tsswarm swarm unlock` on each that has restarted" : "";
  const self = members.find((member) => member.isSelf);
  return leaderless(
    `the cluster has no leader: ${count} (${who}); start or reconnect them${unlock}, or run \`tsswarm swarm init --force-new-cluster\` on ${self === undefined ? "this manager" : nameOf(self.nodeId)} if they are permanently lost${disks}`,
  );
}

/** For a call that failed because the leader changed or cannot be reached. */
export function leaderLostError(message: string, cause: unknown): SwarmError {
  const reason = because(hasReason(cause, "no-leader") ? "no-leader" : "leader-lost");
  return new SwarmError("Unavailable", message, { cause, reason });
}

function leaderless(message: string): SwarmError {
  return new SwarmError("Unavailable", message, { reason: because("no-leader") });
}

function areNot(members: readonly MemberView[]): string {
  return plural(members.length, "is not", "are not");
}

/** "a", "a and b", "a, b and c" */
function joinNames(names: readonly string[]): string {
  const last = names.at(-1) ?? "";
  return names.length <= 1 ? last : `${names.slice(0, -1).join(", ")} and ${last}`;
}
