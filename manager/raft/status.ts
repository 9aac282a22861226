// Read-only copies of the core's state, for operators, metrics and tests.

import type { ConfState } from "./conf-state.ts";
import type { Index, RaftId } from "./ids.ts";
import type { HardState } from "./log-reader.ts";
import type { Role } from "./ready.ts";

/** The leader's view of one member. */
export interface ProgressView {
  readonly state: "probe" | "replicate" | "snapshot";
  readonly match: Index;
  readonly next: Index;
  /** Whether it currently gets only heartbeats. */
  readonly paused: boolean;
  /** The index of the snapshot in flight, or 0. */
  readonly pendingSnapshot: Index;
  /** Whether it has responded since the last quorum check. */
  readonly recentActive: boolean;
  readonly isLearner: boolean;
  /** Number of in-flight messages with entries. */
  readonly inflightCount: number;
  readonly inflightFull: boolean;
}

/** The part of the status that is cheap to read. */
export interface BasicStatus {
  readonly id: RaftId;
  readonly role: Role;
  /** 0 if no leader is known. */
  readonly leader: RaftId;
  readonly hard: HardState;
  readonly applied: Index;
  readonly lastIndex: Index;
  /** The target of the leadership transfer in progress, or 0. */
  readonly transferTo: RaftId;
}

export interface Status extends BasicStatus {
  readonly conf: ConfState;
  /** Whether this node is a voter in the current configuration. */
  readonly isVoter: boolean;
  /** By member, including this node. Empty unless this node is the leader. */
  readonly progress: ReadonlyMap<RaftId, ProgressView>;
}
