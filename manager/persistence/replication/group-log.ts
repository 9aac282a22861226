// The manager's interface to the replicated log: leadership, linearizable reads and membership. replication/ implements
// it, and tests can substitute their own.

import type { Member } from "./membership.ts";
import type { LeadershipState } from "./replicated-log-options.ts";
import type { MemberView } from "./membership-view.ts";
import type { Proposer } from "../store/proposer.ts";

export type { MemberView } from "./membership-view.ts";

export interface GroupLog extends Proposer {
  readonly self: Member;
  /** Whether this member was removed from the Raft group. */
  readonly isRemoved: boolean;
  /** The error from the last write, while this member's disk is full. */
  readonly diskFull: string | undefined;
  /** Whether this member knows that no change can be committed, although there may be a leader. */
  readonly isBlocked: boolean;
  status(): LeadershipState;
  members(): readonly MemberView[];
  /** Calls the listener when leadership, membership or `isRemoved` changes. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void;
  /** Resolves when every write acknowledged before the call is applied locally. Throws Unavailable without a quorum. */
  readBarrier(signal: AbortSignal): Promise<void>;
  /** This and the next three methods work only on the leader. They throw SwarmErrors. */
  addLearner(member: Omit<Member, "raftId">, signal: AbortSignal): Promise<Member>;
  promote(raftId: number, signal: AbortSignal): Promise<void>;
  removeMember(raftId: number, signal: AbortSignal): Promise<void>;
  updateAddress(member: Member, signal: AbortSignal): Promise<void>;
  /** If `to` is undefined, picks the most up-to-date reachable voter. */
  transferLeadership(to: number | undefined, signal: AbortSignal): Promise<void>;
  /** Rejects when the log can no longer be written. */
  run(signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}
