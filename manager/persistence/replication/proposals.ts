// Tracks proposals from the store until they commit. Queued proposals are appended as one batch, identified by index
// and term, and resolved in log order. As store/proposer.ts requires, losing one also fails every proposal that was
// built on it.

import type { Entry, Index, Term } from "raft-ts";
import { assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { StoreChanges } from "../../../proto/gen/control.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { DurationHistogram } from "../../../proto/model/monitoring/metrics.ts";
import { encodeStored } from "../../../proto/model/stored-changes.ts";
import type { OnCommit, ProposalResult } from "../store/proposer.ts";

/** Limit on queued and in-flight proposals. Further ones are dropped. */
const WAITING_MAX = 10_000;
const WAITING_BYTES_MAX = 64 * 1_048_576;
/** A change that is not committed in this time is reported as ambiguous. */
export const COMMIT_TIMEOUT_MS = 10_000;
/** Number of microtask turns within which a proposer sees its result, allowing for a few promises in between. */
const SETTLING_HOPS = 8;

interface Waiting {
  readonly bytes: Uint8Array;
  readonly onCommit: OnCommit;
  readonly resolve: (result: ProposalResult) => void;
}

interface Flight extends Waiting {
  readonly index: Index;
  readonly term: Term;
  readonly sinceMs: number;
}

export type Submitted =
  | { readonly kind: "taken"; readonly firstIndex: Index; readonly term: Term }
  | { readonly kind: "dropped"; readonly reason: string };

export interface ProposalsOptions {
  readonly clock: Clock;
  /** Returns why proposals cannot be accepted now, or undefined if they can. */
  readonly rejection: () => string | undefined;
  /** Appends a batch to the log atomically. */
  readonly submit: (batch: readonly Uint8Array[]) => Submitted;
  /** Whether to keep batching. If so, a later turn is scheduled. */
  readonly shouldWait: () => boolean;
  /** Requests a turn of the driver loop. */
  readonly wake: () => void;
}

export class Proposals {
  readonly commitTimes: DurationHistogram = new DurationHistogram();
  readonly #options: ProposalsOptions;
  #queue: Waiting[] = [];
  /** Appended proposals, in index order. */
  #flights: Flight[] = [];
  /** Total size of queued and in-flight proposals. */
  #bytes = 0;
  /**
   * The last proposal that was abandoned while this node is still leader. No new ones are accepted until it is applied.
   */
  #unknown: { readonly index: Index; readonly term: Term } | undefined;
  /** While set, proposals are dropped for this reason. It lasts a few microtask turns. */
  #falling: string | undefined;
  #fallingHops = 0;
  #isHopping = false;

  constructor(options: ProposalsOptions) {
    this.#options = options;
  }

  get inFlight(): number {
    return this.#flights.length;
  }

  /** Whether proposals are rejected because an earlier one timed out and is still not committed. */
  get isStuck(): boolean {
    return this.#unknown !== undefined;
  }

  propose(changes: StoreChanges, onCommit: OnCommit): Promise<ProposalResult> {
    const bytes = encodeStored(changes);
    const rejection = this.#rejection(bytes.length);
    if (rejection !== undefined) return Promise.resolve(this.#dropped(rejection));
    return new Promise((resolve) => {
      this.#queue.push({ bytes, onCommit, resolve });
      this.#bytes += bytes.length;
      this.#options.wake();
    });
  }

  /** Appends the queued proposals, unless they should wait for more. */
  flush(): void {
    if (this.#queue.length === 0 || this.#options.shouldWait()) return;
    const reason = this.#options.rejection();
    const outcome: Submitted =
      reason === undefined ? this.#options.submit(this.#queue.map((each) => each.bytes)) : { kind: "dropped", reason };
    if (outcome.kind === "dropped") {
      this.dropQueued(outcome.reason);
      return;
    }
    const batch = this.#queue.splice(0);
    const { firstIndex, term } = outcome;
    const sinceMs = this.#options.clock.monotonicMs();
    for (const [offset, each] of batch.entries())
      this.#flights.push({ ...each, index: firstIndex + offset, term, sinceMs });
  }

  /**
   * Called for each committed entry with changes, in log order. Returns true if it was proposed here and its proposer
   * was notified. Otherwise the caller must apply it, and nothing remains in flight.
   */
  committed(entry: Entry): boolean {
    const head = this.#flights[0];
    if (head?.index !== entry.index || head.term !== entry.term) {
      this.giveUp("another manager's change replaced it in the log");
      return false;
    }
    this.#flights.shift();
    this.#release([head]);
    this.commitTimes.add(this.#options.clock.monotonicMs() - head.sinceMs);
    head.onCommit(head.index, head.bytes);
    head.resolve({ kind: "committed", index: head.index });
    return true;
  }

  /**
   * Called after each applied entry. Proposals outlast their leader's term, because the next leader may still commit
   * them. Once an entry of a later term is applied, that can no longer happen, and they are dropped.
   */
  applied({ term }: Entry): void {
    if (term <= (this.#flights[0]?.term ?? term)) return;
    this.#queue.unshift(...this.#flights.splice(0));
    this.dropQueued("this manager lost leadership before a majority had stored it");
  }

  dropQueued(reason: string): void {
    const queue = this.#queue.splice(0);
    this.#release(queue);
    for (const each of queue) each.resolve(this.#dropped(reason));
  }

  /** Reports appended proposals as ambiguous and queued ones as dropped. */
  giveUp(reason: string): void {
    const flights = this.#flights.splice(0);
    this.#release(flights);
    const last = flights.at(-1);
    if (last !== undefined) {
      this.#unknown = { index: last.index, term: last.term };
      this.#dropped(reason);
    }
    for (const each of flights) each.resolve({ kind: "ambiguous", reason });
    this.dropQueued(reason);
  }

  /** Abandons all proposals if the oldest has timed out. `cause` returns the reason, if it is known. */
  expire(nowMs: number, cause?: () => string | undefined): void {
    const head = this.#flights[0];
    if (head === undefined || nowMs - head.sinceMs < COMMIT_TIMEOUT_MS) return;
    this.giveUp(cause?.() ?? `no majority of the managers stored it within ${COMMIT_TIMEOUT_MS / 1_000} s`);
  }

  /** Reports the applied index and the current term. */
  advance(at: { readonly applied: Index; readonly term: Term }): void {
    const unknown = this.#unknown;
    if (unknown !== undefined && (unknown.term !== at.term || at.applied >= unknown.index)) this.#unknown = undefined;
  }

  /** Returns why a proposal of this size cannot be accepted now. */
  #rejection(bytes: number): string | undefined {
    const rejection = this.#options.rejection();
    if (rejection !== undefined) return rejection;
    if (this.#falling !== undefined) return this.#falling;
    if (this.#unknown !== undefined)
      return "the outcome of earlier changes is still unknown; try again when the managers have a quorum";
    const waiting = this.#queue.length + this.#flights.length;
    if (waiting >= WAITING_MAX || this.#bytes >= WAITING_BYTES_MAX)
      return `the managers are overloaded: ${waiting} changes are waiting for the log; try again later`;
    const most = DEFAULTS.transactionBytesMax;
    if (bytes > most)
      return `a change of ${bytes} bytes is too large for one transaction (the limit is ${most}); split it`;
    return undefined;
  }

  #release(gone: readonly Waiting[]): void {
    for (const each of gone) this.#bytes -= each.bytes.length;
    assert(this.#bytes >= 0, "bytes of proposals are released once");
  }

  /**
   * Returns the result for a dropped proposal. Until its proposer has seen that result, new proposals are dropped too,
   * because they may be built on it.
   */
  #dropped(reason: string): ProposalResult {
    this.#falling = reason;
    this.#fallingHops = SETTLING_HOPS;
    if (!this.#isHopping) this.#hop();
    return { kind: "dropped", reason };
  }

  /** Counts down the microtask turns during which proposals are dropped. */
  #hop(): void {
    this.#isHopping = this.#fallingHops > 0;
    if (!this.#isHopping) {
      this.#falling = undefined;
      return;
    }
    this.#fallingHops -= 1;
    void Promise.resolve().then(() => this.#hop());
  }
}
