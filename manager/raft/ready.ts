// Ready, the batch of work for the driver to store, send and apply, and the errors that calls can return.

import type { Entry } from "./entry.ts";
import type { Index, RaftId } from "./ids.ts";
import type { HardState, SnapshotRef } from "./log-reader.ts";
import type { Message } from "./message.ts";

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

/** Volatile state, for observing leadership. */
export interface SoftState {
  /** 0 if no leader is known. */
  readonly leader: RaftId;
  readonly role: Role;
}

export type ReadRefusal = "no-leader" | "not-member" | "leadership-lost" | "too-many";

/** The result of one readIndex call, identified by its context. */
export type ReadState =
  /** Once the index is applied, reading the applied state is linearizable (thesis 6.4). */
  | { readonly kind: "ready"; readonly index: Index; readonly context: Uint8Array }
  /** The read was rejected and can be retried. */
  | { readonly kind: "refused"; readonly reason: ReadRefusal; readonly context: Uint8Array };

/**
 * Synchronous mode: write the snapshot, entries and hard state (durably if mustSync), send the messages, apply the
 * committed entries, then call advance(). Between ready() and advance(), only step() and similar calls are allowed, and
 * their results appear in the next Ready.
 *
 * Asynchronous mode: send peer messages immediately. Messages to APPEND_THREAD and APPLY_THREAD carry the work and the
 * responses to step or send, in order, when it is done. Each thread must process its messages in order. The entries,
 * hardState, snapshot and committedEntries fields duplicate those messages, and advance() is not used.
 */
export interface Ready {
  /** Null if unchanged. */
  readonly softState: SoftState | null;
  /** Null if unchanged. */
  readonly hardState: HardState | null;
  readonly readStates: readonly ReadState[];
  /** Append these after storing the snapshot, if any. They replace existing entries from their first index on. */
  readonly entries: readonly Entry[];
  /** Replaces storage up to its index. */
  readonly snapshot: SnapshotRef | null;
  readonly committedEntries: readonly Entry[];
  readonly messages: readonly Message[];
  /**
   * Whether entries and hard state must be durable before messages are sent, which is so for new entries, a new term or
   * a new vote. A snapshot must always be durable first.
   */
  readonly mustSync: boolean;
}

/**
 * - proposal-dropped: nothing was appended, so it is safe to propose again.
 * - not-found: a response from a non-member, such as a removed one.
 * - local: a peer sent a local message type.
 * - malformed: a peer's message is invalid.
 * - diverged: the leader conflicts with a committed entry or expects entries that this node lost. The node must not
 *   continue with this storage.
 * - read-refused: see the reason.
 */
export type StepError =
  | { readonly kind: "proposal-dropped" }
  | { readonly kind: "not-found" }
  | { readonly kind: "local" }
  | { readonly kind: "malformed"; readonly detail: string }
  | { readonly kind: "diverged"; readonly detail: string }
  | { readonly kind: "read-refused"; readonly reason: ReadRefusal };
