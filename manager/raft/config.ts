// A Raft node's options, with their defaults and validation.

import { invariant } from "./assert.ts";
import { type Index, type RaftId, isRaftId } from "./ids.ts";
import type { LogReader } from "./log-reader.ts";
import type { TraceSink } from "./trace.ts";

export interface RaftConfig {
  readonly id: RaftId;
  readonly storage: LogReader;
  /** Returns a uniformly random integer in [0, below). Used for election timeouts. */
  readonly random: (below: number) => number;
  /** Receives the core's decisions. */
  readonly trace: TraceSink;
  /**
   * Ticks without a message from the leader before an election starts. Each timeout is randomized in [n, 2n) (Raft
   * 5.2).
   */
  readonly electionTicks: number;
  /** Ticks between the leader's heartbeats. Should be well below electionTicks. */
  readonly heartbeatTicks: number;
  /**
   * The index of the snapshot that the application's state and the configuration in initialState() were loaded from.
   * Committed entries after it are delivered again. Use 0 if the log begins right after that snapshot.
   */
  readonly applied?: Index;
  /**
   * If true, storage runs concurrently with the network and responds with messages. The default is the Ready/advance
   * mode.
   */
  readonly asyncStorageWrites?: boolean;
  /** Limit on the entry bytes in one append. At least one entry is always sent. */
  readonly maxMessageBytes?: number;
  /** Limit on committed bytes that are delivered but not yet applied. At least one entry is always delivered. */
  readonly maxApplyingBytes?: number;
  /** Limit on uncommitted proposal bytes, beyond which proposals are dropped. The first is always accepted. */
  readonly maxUncommittedBytes?: number;
  /** Limit on in-flight appends to one peer. */
  readonly maxInflightMessages?: number;
  /** Limit on in-flight append bytes to one peer. 0 means unlimited. */
  readonly maxInflightBytes?: number;
  /** Limit on reads waiting for the leader's first commit or a heartbeat round. Further reads are rejected. */
  readonly maxPendingReads?: number;
  /**
   * The leader steps down if it does not hear from a quorum, and nodes do not vote while they hear from a leader
   * (thesis 6.2).
   */
  readonly checkQuorum?: boolean;
  /** Elections start with a pre-vote, so that a rejoining node does not disrupt the cluster (thesis 9.6). */
  readonly preVote?: boolean;
  /** Followers drop proposals instead of forwarding them to the leader. */
  readonly disableProposalForwarding?: boolean;
  /** Accepts a configuration change while an earlier one is unapplied. For applications that check this themselves. */
  readonly disableConfChangeValidation?: boolean;
  /** A leader that is removed or demoted steps down immediately. The default, true, is recommended. */
  readonly stepDownOnRemoval?: boolean;
  /**
   * A candidate becomes leader only once its own vote is durable. The default, true, is recommended: a leader whose
   * term is not stored could crash, win the same term again and replace entries that it had already sent. This matters
   * only with asynchronous storage.
   */
  readonly ownVoteFirst?: boolean;
  /** Rejects forgetLeader(). For applications that rely on leader leases. */
  readonly refuseForgetLeader?: boolean;
}

export type ResolvedConfig = Required<RaftConfig>;

const MAX_PENDING_READS = 4096;

/** Applies the defaults and asserts that the values are valid. */
export function resolveConfig(config: RaftConfig): ResolvedConfig {
  const maxMessageBytes = config.maxMessageBytes ?? Infinity;
  const maxInflightBytes = config.maxInflightBytes ?? 0;
  const resolved: ResolvedConfig = {
    id: config.id,
    storage: config.storage,
    random: config.random,
    trace: config.trace,
    electionTicks: config.electionTicks,
    heartbeatTicks: config.heartbeatTicks,
    applied: config.applied ?? 0,
    asyncStorageWrites: config.asyncStorageWrites ?? false,
    maxMessageBytes,
    maxApplyingBytes: config.maxApplyingBytes ?? maxMessageBytes,
    maxUncommittedBytes: config.maxUncommittedBytes ?? Infinity,
    maxInflightMessages: config.maxInflightMessages ?? 256,
    maxInflightBytes,
    maxPendingReads: config.maxPendingReads ?? MAX_PENDING_READS,
    checkQuorum: config.checkQuorum ?? true,
    preVote: config.preVote ?? true,
    disableProposalForwarding: config.disableProposalForwarding ?? false,
    disableConfChangeValidation: config.disableConfChangeValidation ?? false,
    stepDownOnRemoval: config.stepDownOnRemoval ?? true,
    ownVoteFirst: config.ownVoteFirst ?? true,
    refuseForgetLeader: config.refuseForgetLeader ?? false,
  };
  invariant(isRaftId(resolved.id), `raft id ${resolved.id} is not an integer in [1, 2^53-3]`);
  invariant(resolved.heartbeatTicks >= 1, "heartbeatTicks must be at least 1");
  invariant(resolved.electionTicks > resolved.heartbeatTicks, "electionTicks must be above heartbeatTicks");
  invariant(resolved.maxInflightMessages >= 1, "maxInflightMessages must be at least 1");
  invariant(resolved.maxApplyingBytes > 0, "maxApplyingBytes must be above 0");
  invariant(
    maxInflightBytes === 0 || maxInflightBytes >= maxMessageBytes,
    "maxInflightBytes must be 0 or at least maxMessageBytes",
  );
  return resolved;
}
