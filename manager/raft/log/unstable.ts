// The tail of the log that is not yet known to be durable: a snapshot, entries, or both. It tracks how much has been
// handed to storage ("in progress").
//
// entries[i] has index offset + i. Entries below `offset` are in stable storage or covered by the snapshot.
// Invariant: offset <= offsetInProgress <= offset + entries.length.

import { invariant } from "../assert.ts";
import type { Entry, EntryId } from "../entry.ts";
import type { Index, Term } from "../ids.ts";
import type { SnapshotRef } from "../log-reader.ts";
import type { TraceSink } from "../trace.ts";

export class Unstable {
  readonly #trace: TraceSink;
  #snapshot: SnapshotRef | null = null;
  #snapshotInProgress = false;
  #entries: Entry[] = [];
  #offset: Index;
  #offsetInProgress: Index;

  /** `offset` is the index after the last stable entry. */
  constructor(offset: Index, trace: TraceSink) {
    this.#offset = offset;
    this.#offsetInProgress = offset;
    this.#trace = trace;
  }

  get offset(): Index {
    return this.#offset;
  }

  get offsetInProgress(): Index {
    return this.#offsetInProgress;
  }

  get count(): number {
    return this.#entries.length;
  }

  get snapshot(): SnapshotRef | null {
    return this.#snapshot;
  }

  /** Returns the index after the snapshot, or null if there is no snapshot. */
  firstIndex(): Index | null {
    return this.#snapshot === null ? null : this.#snapshot.index + 1;
  }

  lastIndex(): Index | null {
    if (this.#entries.length > 0) return this.#offset + this.#entries.length - 1;
    return this.#snapshot?.index ?? null;
  }

  /** Returns the term at the index, or null if the unstable tail does not have it. */
  term(index: Index): Term | null {
    if (index < this.#offset) return this.#snapshot?.index === index ? this.#snapshot.term : null;
    return this.#entries[index - this.#offset]?.term ?? null;
  }

  /** Returns the entries not yet handed to storage. */
  nextEntries(): readonly Entry[] {
    const from = this.#offsetInProgress - this.#offset;
    return from >= this.#entries.length ? [] : this.#entries.slice(from);
  }

  /** Returns the snapshot unless it was already handed to storage. */
  nextSnapshot(): SnapshotRef | null {
    return this.#snapshotInProgress ? null : this.#snapshot;
  }

  /** Marks everything as handed to storage. */
  acceptInProgress(): void {
    this.#offsetInProgress = this.#offset + this.#entries.length;
    if (this.#snapshot !== null) this.#snapshotInProgress = true;
  }

  /** Marks entries up to the id as stable. Late responses for entries that were since replaced are ignored. */
  stableTo(id: EntryId): void {
    const existingTerm = this.term(id.index);
    if (existingTerm === null) {
      this.#trace({ kind: "stableIgnored", reason: "missing", id, existingTerm: 0 });
      return;
    }
    if (id.index < this.#offset) {
      this.#trace({ kind: "stableIgnored", reason: "snapshot", id, existingTerm });
      return;
    }
    if (existingTerm !== id.term) {
      this.#trace({ kind: "stableIgnored", reason: "overwritten", id, existingTerm });
      return;
    }
    this.#entries = this.#entries.slice(id.index + 1 - this.#offset);
    this.#offset = id.index + 1;
    this.#offsetInProgress = Math.max(this.#offsetInProgress, this.#offset);
  }

  stableSnapshotTo(index: Index): void {
    if (this.#snapshot?.index !== index) return;
    this.#snapshot = null;
    this.#snapshotInProgress = false;
  }

  /** Replaces the log with the snapshot. */
  restore(snapshot: SnapshotRef): void {
    this.#offset = snapshot.index + 1;
    this.#offsetInProgress = this.#offset;
    this.#entries = [];
    this.#snapshot = snapshot;
    this.#snapshotInProgress = false;
  }

  /** Appends consecutive entries, truncating any that conflict. They must not leave a gap. */
  truncateAndAppend(entries: readonly Entry[]): void {
    const from = entries[0]?.index;
    if (from === undefined) return;
    const end = this.#offset + this.#entries.length;
    invariant(from <= end, `entries from ${from} would leave a gap after ${end - 1}`);
    if (from === end) {
      for (const entry of entries) this.#entries.push(entry);
      return;
    }
    if (from <= this.#offset) {
      this.#trace({ kind: "unstableReplaced", from });
      this.#entries = [...entries];
      this.#offset = from;
      this.#offsetInProgress = from;
      return;
    }
    this.#trace({ kind: "unstableTruncated", from });
    this.#entries = [...this.#entries.slice(0, from - this.#offset), ...entries];
    // Entries that were handed to storage and then replaced must be written again.
    this.#offsetInProgress = Math.min(this.#offsetInProgress, from);
  }

  /** Returns entries in [lo, hi), which must be within the tail. */
  slice(lo: Index, hi: Index): readonly Entry[] {
    invariant(lo >= this.#offset && lo <= hi && hi <= this.#offset + this.#entries.length, "a slice outside the tail");
    return this.#entries.slice(lo - this.#offset, hi - this.#offset);
  }
}
