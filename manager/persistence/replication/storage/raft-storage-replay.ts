// Rebuilds the hard state and entries in memory from WAL records, rejecting any sequence that a correct log cannot
// contain.

import { type Entry, type HardState, type Index, EMPTY_CONF_STATE, EMPTY_HARD_STATE, MemoryStorage } from "raft-ts";
import {
  type Batch,
  type LogPosition,
  type SegmentHead,
  type StorageMeta,
  decodeBatch,
  decodeHead,
  decodeInstalled,
} from "./payload.ts";
import { RecordType } from "./record.ts";
import type { RecordResult } from "./wal-replay.ts";

const NO_DATA = new Uint8Array(0);

export class LogReplay {
  memory: MemoryStorage = new MemoryStorage();
  hard: HardState = EMPTY_HARD_STATE;
  /** Set once a segment head has been read. */
  meta: StorageMeta | undefined;
  /**
   * The index of the last entry. It is below the memory's last index only while replaying records that replaced entries
   * which are now in a snapshot. That happens when the oldest remaining segment overwrites part of a deleted one.
   */
  #last: Index = 0;
  /** Whether the memory's base still comes from the first segment head. */
  #isBaseOfHead = true;

  onHead(payload: Uint8Array): RecordResult {
    const head = decodeHead(payload);
    if (head === undefined) return { kind: "refused", detail: "is not a valid segment head" };
    if (this.meta === undefined) this.#begin(head);
    else if (!this.#agrees(head)) return { kind: "refused", detail: "is inconsistent with the earlier segments" };
    // A snapshot may have advanced the commit index beyond what the earlier records show.
    this.hard = head.hard;
    return { kind: "taken", top: 0 };
  }

  onRecord({ type, payload }: { readonly type: number; readonly payload: Uint8Array }): RecordResult {
    switch (type) {
      case RecordType.ENTRIES: {
        const batch = decodeBatch(payload);
        return batch === undefined ? { kind: "refused", detail: "is not a valid batch of entries" } : this.#take(batch);
      }
      case RecordType.SNAPSHOT_INSTALLED: {
        const installed = decodeInstalled(payload);
        if (installed === undefined) return { kind: "refused", detail: "is not a valid snapshot marker" };
        const { position, batch } = installed;
        if (position.index < this.memory.firstIndex())
          return {
            kind: "refused",
            detail: `installs a snapshot of entry ${position.index}, which is before the start of the log`,
          };
        this.#isBaseOfHead = false;
        this.#restart(position);
        const taken = this.#take(batch);
        return taken.kind === "taken" ? { kind: "taken", top: Math.max(taken.top, position.index) } : taken;
      }
      default:
        return { kind: "refused", detail: `has type ${type}, which this version does not know` };
    }
  }

  #begin({ meta, hard, base }: SegmentHead): void {
    this.meta = meta;
    this.hard = hard;
    this.#restart(base);
  }

  #restart({ index, term }: LogPosition): void {
    this.memory = new MemoryStorage();
    this.#last = index;
    if (index > 0) this.memory.applySnapshot({ index, term, conf: EMPTY_CONF_STATE, data: NO_DATA });
  }

  #agrees({ meta, hard, base }: SegmentHead): boolean {
    const last = this.#last;
    const term = this.memory.term(last);
    return (
      meta.raftId === this.meta?.raftId &&
      meta.nodeId === this.meta.nodeId &&
      meta.clusterId === this.meta.clusterId &&
      base.index === last &&
      (base.term === term || term === "compacted") &&
      hard.term === this.hard.term &&
      hard.vote === this.hard.vote &&
      hard.commit >= this.hard.commit &&
      hard.commit <= last
    );
  }

  /** Describes an inconsistency in the log as a whole, if there is one. */
  problem(): string | undefined {
    const base = this.memory.firstIndex() - 1;
    return this.#last < base ? `it ends at entry ${this.#last}, but it previously held entry ${base}` : undefined;
  }

  #take({ hard, entries }: Batch): RecordResult {
    const detail = this.#append(entries) ?? hardProblem(this.hard, hard);
    if (detail !== undefined) return { kind: "refused", detail };
    this.hard = hard ?? this.hard;
    const last = this.memory.lastIndex();
    if (this.hard.commit > last)
      return {
        kind: "refused",
        detail: `says that entry ${this.hard.commit} is committed, but the log ends at ${last}`,
      };
    return { kind: "taken", top: entries.at(-1)?.index ?? 0 };
  }

  /** Returns a description of the problem if the entries are invalid. */
  #append(entries: readonly Entry[]): string | undefined {
    const [first] = entries;
    const last = entries.at(-1);
    if (first === undefined || last === undefined) return undefined;
    const base = this.memory.firstIndex() - 1;
    if (first.index > this.#last + 1) return `holds entry ${first.index}, but entry ${this.#last + 1} is missing`;
    if (first.index <= base && this.#isBaseOfHead) {
      const atBase = entries[base - first.index];
      this.#restart({ index: base, term: atBase?.term ?? 0 });
    }
    const fresh = entries.filter((each) => each.index > base || !this.#isBaseOfHead);
    const problem = entriesProblem(this.memory, fresh);
    if (problem !== undefined) return problem;
    this.memory.append(fresh);
    this.#last = last.index;
    return undefined;
  }
}

/** Describes why the entries cannot be appended, or returns undefined if they can. */
export function entriesProblem(memory: MemoryStorage, entries: readonly Entry[]): string | undefined {
  const [first] = entries;
  if (first === undefined) return undefined;
  if (first.index > memory.lastIndex() + 1)
    return `holds entry ${first.index}, but entry ${memory.lastIndex() + 1} is missing`;
  if (first.index < memory.firstIndex()) return `replaces entry ${first.index}, which is in a snapshot`;
  let before = memory.term(first.index - 1);
  for (const [offset, { index, term }] of entries.entries()) {
    if (index !== first.index + offset) return `holds entry ${index} where entry ${first.index + offset} is expected`;
    if (typeof before !== "number" || term < before)
      return `holds entry ${index} of term ${term} after one of term ${before}`;
    before = term;
  }
  return undefined;
}

/** Describes why `hard` cannot follow `before`, or returns undefined if it can. */
export function hardProblem(before: HardState, hard: HardState | null): string | undefined {
  if (hard === null) return undefined;
  if (hard.term < before.term) return `goes back from term ${before.term} to ${hard.term}`;
  if (hard.commit < before.commit) return `goes back from commit ${before.commit} to ${hard.commit}`;
  if (hard.term === before.term && before.vote !== 0 && hard.vote !== before.vote)
    return `changes the vote of term ${hard.term} from ${before.vote} to ${hard.vote}`;
  return undefined;
}
