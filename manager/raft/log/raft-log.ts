// The core's view of the log: stable storage and the unstable tail as one sequence, with the commit and apply indexes
// (Raft 5.3).
// Invariant: applied <= applying <= committed <= lastIndex().

import { invariant } from "../assert.ts";
import { type Entry, type EntryId, entriesBytes, limitEntries } from "../entry.ts";
import type { Index, RaftId, Term } from "../ids.ts";
import type { LogReader, SnapshotRef } from "../log-reader.ts";
import type { TraceSink } from "../trace.ts";
import { Unstable } from "./unstable.ts";

/** "diverged" reports a conflict at or below the commit index, which a correct leader never causes. */
export type AppendOutcome =
  | { readonly kind: "appended"; readonly lastNew: Index }
  | { readonly kind: "mismatch" }
  | { readonly kind: "diverged"; readonly index: Index };

export class RaftLog {
  readonly #storage: LogReader;
  readonly #unstable: Unstable;
  readonly #trace: TraceSink;
  readonly #maxApplyingBytes: number;
  #committed: Index;
  #applying: Index;
  #applied: Index;
  /** Bytes of entries that were delivered but are not yet applied. */
  #applyingBytes = 0;
  /** While true, no more entries are delivered until some pending ones are applied. */
  #applyingPaused = false;

  constructor(options: { readonly storage: LogReader; readonly maxApplyingBytes: number; readonly trace: TraceSink }) {
    this.#storage = options.storage;
    this.#maxApplyingBytes = options.maxApplyingBytes;
    this.#trace = options.trace;
    this.#unstable = new Unstable(options.storage.lastIndex() + 1, options.trace);
    // Everything before the first entry is in a snapshot, and therefore committed and applied.
    this.#committed = options.storage.firstIndex() - 1;
    this.#applying = this.#committed;
    this.#applied = this.#committed;
  }

  get committed(): Index {
    return this.#committed;
  }

  get applied(): Index {
    return this.#applied;
  }

  firstIndex(): Index {
    return this.#unstable.firstIndex() ?? this.#storage.firstIndex();
  }

  lastIndex(): Index {
    return this.#unstable.lastIndex() ?? this.#storage.lastIndex();
  }

  lastId(): EntryId {
    const index = this.lastIndex();
    const term = this.term(index);
    invariant(typeof term === "number", `the log does not know the term of its last entry ${index}`);
    return { term, index };
  }

  term(index: Index): Term | "compacted" | "unavailable" {
    const unstable = this.#unstable.term(index);
    if (unstable !== null) return unstable;
    // The term of the entry before the first is retained, because appends are matched against it.
    if (index + 1 < this.firstIndex()) return "compacted";
    if (index > this.lastIndex()) return "unavailable";
    return this.#storage.term(index);
  }

  /** Returns 0 if the log does not have the index. */
  termOrZero(index: Index): Term {
    const term = this.term(index);
    return typeof term === "number" ? term : 0;
  }

  matches(id: EntryId): boolean {
    return this.term(id.index) === id.term;
  }

  /** Whether a log that ends with this id is at least as up to date as this one (Raft 5.4.1). */
  isUpToDate(id: EntryId): boolean {
    const last = this.lastId();
    return id.term > last.term || (id.term === last.term && id.index >= last.index);
  }

  /**
   * Appends the entries if the log contains `previous`, and commits up to `commit` or the last new entry (Raft 5.3).
   */
  maybeAppend(append: {
    readonly previous: EntryId;
    readonly entries: readonly Entry[];
    readonly commit: Index;
  }): AppendOutcome {
    if (!this.matches(append.previous)) return { kind: "mismatch" };
    const lastNew = append.previous.index + append.entries.length;
    const conflict = this.#findConflict(append.entries);
    if (conflict !== null && conflict <= this.#committed) return { kind: "diverged", index: conflict };
    if (conflict !== null) this.append(append.entries.slice(conflict - append.previous.index - 1));
    this.commitTo(Math.min(append.commit, lastNew));
    return { kind: "appended", lastNew };
  }

  /** Appends consecutive entries unconditionally and returns the new last index. */
  append(entries: readonly Entry[]): Index {
    const first = entries[0];
    if (first === undefined) return this.lastIndex();
    invariant(first.index > this.#committed, `entry ${first.index} is committed and cannot be replaced`);
    this.#unstable.truncateAndAppend(entries);
    return this.lastIndex();
  }

  /** Returns the index of the first entry that is missing from the log or conflicts with it. */
  #findConflict(entries: readonly Entry[]): Index | null {
    for (const entry of entries) {
      if (this.matches(entry)) continue;
      if (entry.index <= this.lastIndex()) {
        const existingTerm = this.termOrZero(entry.index);
        this.#trace({ kind: "logConflict", index: entry.index, existingTerm, conflictingTerm: entry.term });
      }
      return entry.index;
    }
    return null;
  }

  /**
   * Returns the largest index at or below `id.index` whose term is at most `id.term`, with term 0 if it is unknown. No
   * later entry can match the other log, so one rejection can skip entire terms.
   */
  findConflictByTerm(id: EntryId): EntryId {
    for (let index = id.index; index > 0; index--) {
      const term = this.term(index);
      if (typeof term !== "number") return { term: 0, index };
      if (term <= id.term) return { term, index };
    }
    return { term: 0, index: 0 };
  }

  /** Commits up to the entry if it is past the commit index and the log has it with that term (Raft 5.4.2). */
  maybeCommit(id: EntryId): boolean {
    if (id.term === 0 || id.index <= this.#committed || !this.matches(id)) return false;
    this.commitTo(id.index);
    return true;
  }

  /** Never lowers the commit index. The index must be within the log. */
  commitTo(index: Index): void {
    if (index <= this.#committed) return;
    invariant(index <= this.lastIndex(), `commit ${index} is beyond the last entry ${this.lastIndex()}`);
    this.#committed = index;
  }

  /** Records that entries up to the index are applied and releases `bytes` from the in-progress total. */
  appliedTo(index: Index, bytes: number): void {
    invariant(
      this.#applied <= index && index <= this.#committed,
      `applied ${index} is outside [${this.#applied}, ${this.#committed}]`,
    );
    this.#applied = index;
    this.#applying = Math.max(this.#applying, index);
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes);
    this.#applyingPaused = this.#applyingBytes >= this.#maxApplyingBytes;
  }

  /** Records that committed entries were delivered to the application. */
  acceptApplying(entries: readonly Entry[], allowUnstable: boolean): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    invariant(last.index <= this.#committed, `entry ${last.index} is not committed and cannot be applied`);
    this.#applying = last.index;
    this.#applyingBytes += entriesBytes(entries);
    // Also pause if the limit truncated the batch, even though some of the budget may remain.
    this.#applyingPaused =
      this.#applyingBytes >= this.#maxApplyingBytes || last.index < this.#maxAppliable(allowUnstable);
  }

  #maxAppliable(allowUnstable: boolean): Index {
    return allowUnstable ? this.#committed : Math.min(this.#committed, this.#unstable.offset - 1);
  }

  hasNextCommitted(allowUnstable: boolean): boolean {
    if (this.#applyingPaused || this.#unstable.snapshot !== null) return false;
    return this.#applying < this.#maxAppliable(allowUnstable);
  }

  /** Returns the next committed entries to apply. Unstable ones are held back in asynchronous mode. */
  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return [];
    const budget = this.#maxApplyingBytes - this.#applyingBytes;
    const next = this.slice(this.#applying + 1, this.#maxAppliable(allowUnstable) + 1, budget);
    invariant(next !== "compacted", `committed entry ${this.#applying + 1} is not in the log`);
    return next;
  }

  /** Whether any entries are unstable, including those being written. */
  get hasUnstable(): boolean {
    return this.#unstable.count > 0;
  }

  /** Whether a snapshot is unstable, including one being written. */
  get hasUnstableSnapshot(): boolean {
    return this.#unstable.snapshot !== null;
  }

  nextUnstable(): readonly Entry[] {
    return this.#unstable.nextEntries();
  }

  hasNextUnstable(): boolean {
    return this.#unstable.offsetInProgress < this.#unstable.offset + this.#unstable.count;
  }

  nextUnstableSnapshot(): SnapshotRef | null {
    return this.#unstable.nextSnapshot();
  }

  acceptUnstable(): void {
    this.#unstable.acceptInProgress();
  }

  stableTo(id: EntryId): void {
    this.#unstable.stableTo(id);
  }

  stableSnapshotTo(index: Index): void {
    this.#unstable.stableSnapshotTo(index);
  }

  /** Returns a snapshot for the peer, preferring a received one that is not stored yet. */
  snapshot(forPeer: RaftId): SnapshotRef | "unavailable" {
    return this.#unstable.snapshot ?? this.#storage.snapshot(forPeer);
  }

  /** Replaces the log with the snapshot. */
  restore(snapshot: SnapshotRef): void {
    this.#trace({
      kind: "snapshotRestoring",
      snapshot: { term: snapshot.term, index: snapshot.index },
      commit: this.#committed,
      applied: this.#applied,
      applying: this.#applying,
      unstableOffset: this.#unstable.offset,
      unstableInProgress: this.#unstable.offsetInProgress,
      unstableCount: this.#unstable.count,
    });
    this.#committed = snapshot.index;
    this.#unstable.restore(snapshot);
  }

  /** Returns entries from the index on, limited to maxBytes but at least one. */
  entriesFrom(index: Index, maxBytes: number): readonly Entry[] | "compacted" {
    return index > this.lastIndex() ? [] : this.slice(index, this.lastIndex() + 1, maxBytes);
  }

  /** Returns entries in [lo, hi), limited to maxBytes but at least one if the range is not empty. */
  slice(lo: Index, hi: Index, maxBytes: number): readonly Entry[] | "compacted" {
    if (lo < this.firstIndex()) return "compacted";
    invariant(lo <= hi && hi <= this.lastIndex() + 1, `entries [${lo}, ${hi}) are outside the log`);
    if (lo === hi) return [];
    const offset = this.#unstable.offset;
    if (lo >= offset) return limitEntries(this.#unstable.slice(lo, hi), maxBytes);
    const cut = Math.min(hi, offset);
    const stable = this.#storage.entries(lo, cut, maxBytes);
    if (stable === "compacted" || hi <= offset || stable.length < cut - lo) return stable;
    const room = maxBytes - entriesBytes(stable);
    const rest = limitEntries(this.#unstable.slice(offset, hi), room);
    // The stable part already satisfies "at least one".
    if (rest.length === 1 && entriesBytes(rest) > room) return stable;
    return [...stable, ...rest];
  }
}
