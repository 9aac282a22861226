// The driver's interface to log storage. RaftStorage implements it on disk, and tests use an in-memory version. The
// core uses the LogReader part, which returns only durable data.

import type { Entry, HardState, Index, LogReader, RaftId, Term } from "raft-ts";
import type { Membership } from "./membership.ts";

/** Set when the log is created. */
export interface LogMeta {
  readonly raftId: RaftId;
  readonly nodeId: string;
  readonly clusterId: string;
}

/** Identifies a snapshot and gives the membership at its index. */
export interface LogSnapshotMeta {
  readonly index: Index;
  readonly term: Term;
  readonly membership: Membership;
}

/** After "full", nothing was written and the append can be retried. */
export type LogAppendResult = { readonly kind: "durable" } | { readonly kind: "full"; readonly reason: string };

export interface LogStorage extends LogReader {
  readonly meta: LogMeta;
  /** The membership in the latest snapshot. */
  readonly membership: Membership;
  loadSnapshot(): Promise<{ readonly meta: LogSnapshotMeta; readonly bytes: Uint8Array } | undefined>;
  /**
   * Writes one record with one sync. A null `hard` is unchanged. Entries replace existing ones from their first index
   * on. Throws Unavailable, which is fatal.
   */
  append(work: { readonly hard: HardState | null; readonly entries: readonly Entry[] }): Promise<LogAppendResult>;
  saveSnapshot(meta: LogSnapshotMeta, pieces: Iterable<Uint8Array>): Promise<void>;
  readSnapshot(index: Index): AsyncIterable<Uint8Array>;
  /** Durably stores a peer's snapshot without installing it. */
  receiveSnapshot(meta: LogSnapshotMeta, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
  /** Replaces the log with the received snapshot. */
  installSnapshot(work: {
    readonly meta: LogSnapshotMeta;
    readonly hard: HardState | null;
    readonly entries: readonly Entry[];
  }): Promise<{ readonly bytes: Uint8Array }>;
  close(): Promise<void>;
}
