// A joint quorum, which needs a majority of both the incoming and the outgoing voters (Raft 6; thesis 4.3). Outside
// joint consensus the outgoing set is empty and always agrees.

import type { Index, RaftId } from "../ids.ts";
import { type Acknowledged, type VoteResult, majorityCommitted, majorityVote } from "./majority.ts";

export class JointQuorum {
  readonly incoming: ReadonlySet<RaftId>;
  /** Empty unless the configuration is joint. */
  readonly outgoing: ReadonlySet<RaftId>;

  constructor(halves: { readonly incoming: Iterable<RaftId>; readonly outgoing: Iterable<RaftId> }) {
    this.incoming = new Set(halves.incoming);
    this.outgoing = new Set(halves.outgoing);
  }

  get isJoint(): boolean {
    return this.outgoing.size > 0;
  }

  /** Whether there is only one voter, which is not necessarily this node. */
  get isSingleton(): boolean {
    return this.incoming.size === 1 && !this.isJoint;
  }

  /** Returns the voters of both sets. */
  ids(): ReadonlySet<RaftId> {
    return new Set([...this.incoming, ...this.outgoing]);
  }

  /** Returns the largest index that both majorities have acknowledged, or Infinity if there are no voters. */
  committedIndex(acknowledged: Acknowledged): Index {
    return Math.min(majorityCommitted(this.incoming, acknowledged), majorityCommitted(this.outgoing, acknowledged));
  }

  /** A vote is won if both sets win it, and lost as soon as either loses it. */
  voteResult(votes: ReadonlyMap<RaftId, boolean>): VoteResult {
    const halves = [majorityVote(this.incoming, votes), majorityVote(this.outgoing, votes)];
    if (halves.includes("lost")) return "lost";
    return halves.includes("pending") ? "pending" : "won";
  }
}
