// Majority calculations over one set of voters (Raft 5.2, 5.4.2). An empty set always agrees, which makes it neutral in
// a joint quorum.

import type { Index, RaftId } from "../ids.ts";

/** "pending" means that the outstanding votes will decide. */
export type VoteResult = "won" | "lost" | "pending";

/** Returns the index that a member has acknowledged, or 0 if none. */
export type Acknowledged = (id: RaftId) => Index;

export function majorityOf(voters: ReadonlySet<RaftId>): number {
  return Math.floor(voters.size / 2) + 1;
}

/** Returns the largest index that a majority has acknowledged, or Infinity if there are no voters. */
export function majorityCommitted(voters: ReadonlySet<RaftId>, acknowledged: Acknowledged): Index {
  const descending = [...voters].map(acknowledged).sort((a, b) => b - a);
  return descending[majorityOf(voters) - 1] ?? Infinity;
}

/** Tallies the votes, ignoring those of non-voters. */
export function majorityVote(voters: ReadonlySet<RaftId>, votes: ReadonlyMap<RaftId, boolean>): VoteResult {
  if (voters.size === 0) return "won";
  let granted = 0;
  let missing = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const needed = majorityOf(voters);
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}
