// Tracks ReadIndex rounds (thesis 6.4). The leader records its commit index, confirms its leadership with a heartbeat
// round, and then responds. Leases are not used, because a paused process would serve stale data. Rounds are numbered
// per term. A heartbeat carries the latest round, and its response also confirms all earlier ones. At most `max` reads
// can wait.

import type { Index, RaftId } from "../ids.ts";

export interface ReadRequest {
  /** The requesting node, which is this node for local reads. */
  readonly from: RaftId;
  readonly context: Uint8Array;
}

export interface ReadAnswer {
  readonly request: ReadRequest;
  readonly index: Index;
}

export class ReadRounds {
  readonly #max: number;
  #round = 0;
  #waiting: { readonly round: number; readonly index: Index; readonly request: ReadRequest }[] = [];
  /** Invariant: no acknowledged round is above #round. */
  readonly #acked = new Map<RaftId, number>();
  #postponed: ReadRequest[] = [];

  constructor(max: number) {
    this.#max = max;
  }

  get isFull(): boolean {
    return this.#waiting.length + this.#postponed.length >= this.#max;
  }

  /** The round that a heartbeat should carry, or 0 if no reads are waiting. */
  get pendingRound(): number {
    return this.#waiting.length === 0 ? 0 : this.#round;
  }

  /** Holds a read until the leader has committed in its term. */
  postpone(request: ReadRequest): void {
    this.#postponed.push(request);
  }

  takePostponed(): readonly ReadRequest[] {
    const postponed = this.#postponed;
    this.#postponed = [];
    return postponed;
  }

  /** Starts a round for a read at the commit index and returns its number. */
  open(request: ReadRequest, index: Index): number {
    this.#round++;
    this.#waiting.push({ round: this.#round, index, request });
    return this.#round;
  }

  /** Records that a member confirmed leadership in this round and all earlier ones. */
  ack(from: RaftId, round: number): void {
    if (round > this.#round || round <= (this.#acked.get(from) ?? 0)) return;
    this.#acked.set(from, round);
  }

  /** Returns the latest round that the member confirmed. */
  ackedBy(from: RaftId): number {
    return this.#acked.get(from) ?? 0;
  }

  /** Removes and returns the reads of all rounds up to the confirmed one. */
  takeConfirmed(round: number): readonly ReadAnswer[] {
    const count = this.#waiting.findIndex((read) => read.round > round);
    return this.#waiting.splice(0, count === -1 ? this.#waiting.length : count);
  }

  /** Removes and returns all pending reads, and resets the round number. */
  clear(): readonly ReadRequest[] {
    const lost = [...this.#waiting.map((read) => read.request), ...this.#postponed];
    this.#waiting = [];
    this.#postponed = [];
    this.#acked.clear();
    this.#round = 0;
    return lost;
  }
}

const NO_BYTES = new Uint8Array(0);

/** Encodes a round as a heartbeat's context. */
export function encodeRound(round: number): Uint8Array {
  if (round === 0) return NO_BYTES;
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(round));
  return bytes;
}

/** Returns 0 if the bytes are not a valid round. */
export function decodeRound(bytes: Uint8Array): number {
  if (bytes.length !== 8) return 0;
  const round = new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0);
  return round <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(round) : 0;
}
