// The state of one Raft node and the operations that all roles share. The protocol rules are functions over this state
// in the neighboring files.
//
// Invariants: the term never decreases. The vote changes only with the term or from NONE. `leader` is NONE or the one
// leader of the current term. `transferTo` is NONE unless this node is the leader.

import { invariant } from "../assert.ts";
import type { ResolvedConfig } from "../config.ts";
import type { Entry } from "../entry.ts";
import { type Index, NONE, type RaftId, type Term } from "../ids.ts";
import type { HardState } from "../log-reader.ts";
import { RaftLog } from "../log/raft-log.ts";
import { type Message, message } from "../message.ts";
import type { ReadState, Role, SoftState } from "../ready.ts";
import { ProgressTracker } from "../tracker/tracker.ts";
import type { TraceEvent } from "../trace.ts";
import { ReadRounds } from "./reads.ts";

export class Raft {
  readonly config: ResolvedConfig;
  readonly id: RaftId;
  readonly log: RaftLog;
  tracker: ProgressTracker;

  term: Term = 0;
  vote: RaftId = NONE;
  leader: RaftId = NONE;
  role: Role = "follower";
  /** Whether this node is a non-voting member. */
  isLearner = false;

  /** Messages that do not depend on unsynced state and can be sent immediately. */
  messages: Message[] = [];
  /** Votes and acknowledgements, which are sent only after the state that they report is durable. */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];
  readonly reads: ReadRounds;

  transferTo: RaftId = NONE;
  /**
   * The index of the last configuration change that may be unapplied. Another change is accepted only after it is
   * applied. A new leader conservatively uses its last index.
   */
  pendingConfIndex: Index = 0;
  /** The index of the change or snapshot that produced the current configuration. */
  confIndex: Index = 0;
  uncommittedBytes = 0;

  /** Ticks since the last message from the leader. On the leader, ticks since the last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** Ticks before campaigning. Randomized in [n, 2n) on every reset. */
  electionTimeout = 0;

  constructor(config: ResolvedConfig) {
    this.config = config;
    this.id = config.id;
    this.log = new RaftLog({
      storage: config.storage,
      maxApplyingBytes: config.maxApplyingBytes,
      trace: config.trace,
    });
    this.tracker = newTracker(config);
    this.reads = new ReadRounds(config.maxPendingReads);
  }

  trace(event: TraceEvent): void {
    this.config.trace(event);
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  get softState(): SoftState {
    return { leader: this.leader, role: this.role };
  }

  /** Queues a message from this node in the current term. Vote messages specify their own term. */
  send(fields: Partial<Message> & Pick<Message, "type" | "to">): void {
    const { type } = fields;
    let { term = 0 } = fields;
    const isVote = type === "vote" || type === "preVote" || type === "voteResp" || type === "preVoteResp";
    invariant(isVote === term > 0, `${type} is sent with term ${term}`);
    // Proposals and reads have no term, so that the leader of any term accepts them.
    if (!isVote && type !== "prop" && type !== "readIndex") term = this.term;
    const m = message({ ...fields, from: this.id, term });
    if (type === "appResp" || type === "voteResp" || type === "preVoteResp") {
      this.messagesAfterAppend.push(m);
    } else {
      invariant(m.to !== this.id, `${type} is sent to this node itself`);
      this.messages.push(m);
    }
  }

  /** Resets the state for a new term or role. The log is kept, and so is the vote if the term is the same. */
  reset(term: Term): void {
    if (this.term !== term) {
      this.term = term;
      this.vote = NONE;
    }
    this.leader = NONE;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.drawElectionTimeout();
    this.transferTo = NONE;
    this.tracker.resetVotes();
    this.tracker.resetProgress({ self: this.id, lastIndex: this.log.lastIndex() });
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.#refuseReads();
  }

  drawElectionTimeout(): void {
    const { electionTicks, random } = this.config;
    this.electionTimeout = electionTicks + random(electionTicks);
  }

  /** Whether the node may campaign: it is a voter and has no snapshot pending. */
  get isPromotable(): boolean {
    const progress = this.tracker.progress.get(this.id);
    return progress !== undefined && !progress.isLearner && !this.log.hasUnstableSnapshot;
  }

  /** Whether the node is a voter in either half of the configuration. */
  get isVoter(): boolean {
    return this.tracker.config.voters.ids().has(this.id);
  }

  /**
   * Adds a proposal to the uncommitted bytes. Returns false if it exceeds the limit. The first proposal and empty ones
   * always fit.
   */
  takeUncommitted(bytes: number): boolean {
    const { maxUncommittedBytes } = this.config;
    if (this.uncommittedBytes > 0 && bytes > 0 && this.uncommittedBytes + bytes > maxUncommittedBytes) return false;
    this.uncommittedBytes += bytes;
    return true;
  }

  /** Subtracts applied entries, clamping at zero because entries from an earlier leader were never counted. */
  releaseUncommitted(bytes: number): void {
    this.uncommittedBytes = Math.max(0, this.uncommittedBytes - bytes);
  }

  /** Whether an entry of the current term is committed, which makes the commit index up to date (Raft 8). */
  get hasCommittedInTerm(): boolean {
    return this.log.termOrZero(this.log.committed) === this.term;
  }

  #refuseReads(): void {
    for (const { from, context } of this.reads.clear()) {
      this.trace({ kind: "readRefused", term: this.term, reason: "leadership-lost" });
      if (from === this.id) this.readStates.push({ kind: "refused", reason: "leadership-lost", context });
      else this.send({ type: "readIndexResp", to: from, context, reject: true });
    }
  }
}

export function newTracker(config: ResolvedConfig): ProgressTracker {
  return new ProgressTracker({
    maxMessages: config.maxInflightMessages,
    maxBytes: config.maxInflightBytes,
  });
}

export function isConfChange(entry: Entry): boolean {
  return entry.type !== 0;
}
