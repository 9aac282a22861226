// One segment: a whole state and the entries after it. Its beginning is in its file and the rest waits in memory; readers get both,
// so that they neither wait for a write nor need a disk that takes one.

import { diskErrorCode } from "../../proto/base/disk.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { StoreChanges } from "../../proto/gen/control.ts";
import type { SegmentBlock, SegmentEntry, SegmentSpan } from "../../proto/gen/history-segments.ts";
import type { KindAndObject } from "../store/events.ts";
import { BLOCK_BYTES, entriesBlock, entriesOf, objectsOf, stateBlocks } from "./blocks.ts";
import { failureText } from "./failure.ts";
import { type Folder, type FoundFile, createFile } from "./folder.ts";
import type { SegmentFile } from "./segment-file.ts";
import type { Detail } from "./types.ts";

/** What an object of a state that waits is counted as: it is shared with the store. */
const LISTED_BYTES = 64;
/** Codes of failures that say something of the file; others, as too many open files, pass. */
const DAMAGE = new Set(["", "EIO", "ENOENT"]);

export interface SegmentOptions extends Folder {
  /** The segment holds less than it did. */
  readonly onLoss: () => void;
}

export class Segment {
  readonly #options: SegmentOptions;
  #span: SegmentSpan;
  /** Of the file, or of the state alone while there is none. */
  #written: SegmentSpan;
  #file: SegmentFile | undefined;
  #state: readonly KindAndObject[] | undefined;
  /** Each with the span that ends with it. */
  #waiting: { readonly entry: SegmentEntry; readonly span: SegmentSpan }[] = [];
  #entryBytes = 0;
  #condition: "whole" | "cut short" | "lost" = "whole";

  constructor(
    options: SegmentOptions,
    from: FoundFile | { readonly state: readonly KindAndObject[]; readonly span: SegmentSpan },
  ) {
    this.#options = options;
    this.#span = from.span;
    this.#written = from.span;
    if ("file" in from) this.#file = from.file;
    else this.#state = from.state;
  }

  get span(): SegmentSpan {
    return this.#span;
  }

  /** Only a whole one takes entries. */
  get condition(): "whole" | "cut short" | "lost" {
    return this.#condition;
  }

  get diskBytes(): number {
    return this.#file?.sizeBytes ?? 0;
  }

  get waitingBytes(): number {
    return this.#entryBytes + (this.#state?.length ?? 0) * LISTED_BYTES;
  }

  add(entry: SegmentEntry, { changes, elected }: StoreChanges): void {
    const weight = this.#span.weight + changes.length + (entry.changes.length >> 10);
    this.#span = { ...this.#span, lastIndex: entry.index, toMs: entry.atMs, weight };
    if (elected !== undefined) this.#span = { ...this.#span, electedIndex: entry.index, electedId: elected.nodeId };
    this.#waiting.push({ entry, span: this.#span });
    this.#entryBytes += entry.changes.length;
  }

  /** The log's entries up to this one change nothing. */
  extend(lastIndex: number): void {
    this.#span = { ...this.#span, lastIndex };
  }

  /** Writes what waits at the call. One call at a time; after a failure the rest goes on waiting. */
  async write(): Promise<void> {
    if (this.#state !== undefined) {
      this.#file = await createFile(this.#options, this.#written, stateBlocks(this.#state, this.#written));
      this.#state = undefined;
    }
    const upTo = this.#span.lastIndex;
    while (this.#condition === "whole" && this.#written.lastIndex < upTo) {
      try {
        await this.#writeBlock();
      } catch (error) {
        if (diskErrorCode(error) !== "ENOENT") throw error;
        this.#cutTo(undefined);
      }
    }
  }

  dropWaiting(): void {
    if (this.waitingBytes > 0) this.#cutTo(this.#file === undefined ? undefined : this.#written);
  }

  async remove(): Promise<void> {
    this.#condition = "lost";
    if (this.#file !== undefined) await this.#options.disk.remove(this.#file.path);
  }

  /** In parts. They were all of it unless the segment is lost afterwards. */
  async *state(detail: Detail): AsyncGenerator<readonly KindAndObject[], void> {
    if (this.#state !== undefined) {
      yield this.#state;
      return;
    }
    for await (const block of this.blocks()) {
      if (block.span !== undefined) return;
      yield objectsOf(block, detail);
    }
  }

  /** The next entries after an index, in parts; not always all. Each part says up to which index nothing else changed. */
  async *entries(
    after: number,
  ): AsyncGenerator<{ readonly entries: readonly SegmentEntry[]; readonly upTo: number }, void> {
    if (after >= this.#written.lastIndex) {
      const first = this.#waiting.findLastIndex(({ entry }) => entry.index <= after) + 1;
      yield { entries: this.#waiting.slice(first).map(({ entry }) => entry), upTo: this.#span.lastIndex };
      return;
    }
    for await (const block of this.blocks("entries")) {
      const upTo = block.span?.lastIndex ?? 0;
      if (upTo > after) yield { entries: entriesOf(block).filter(({ index }) => index > after), upTo };
    }
  }

  /** Those of the file. They end at damage, and so does the segment from then on. */
  async *blocks(from: "state" | "entries" = "state"): AsyncGenerator<SegmentBlock, void> {
    if (this.#file === undefined) return;
    let good: SegmentSpan | undefined;
    try {
      for await (const block of this.#file.blocks(from)) {
        good = block.span;
        yield block;
        if (this.#condition === "cut short" && good?.lastIndex === this.#span.lastIndex) return;
      }
    } catch (error) {
      const text = failureText(error);
      if (!DAMAGE.has(diskErrorCode(error)))
        throw new SwarmError("Unavailable", `the history cannot be read: ${text}`, { cause: error });
      if (this.#condition === "lost") return;
      this.#options.logger.warn("a file of the history is damaged", { path: this.#file.path, error: text });
      this.#cutTo(good);
    }
  }

  async #writeBlock(): Promise<void> {
    const entries: SegmentEntry[] = [];
    let span = this.#span;
    let sizeBytes = 0;
    for (const each of this.#waiting) {
      entries.push(each.entry);
      sizeBytes += each.entry.changes.length;
      if (sizeBytes < BLOCK_BYTES) continue;
      span = each.span;
      break;
    }
    await this.#file?.append(entriesBlock(entries, span));
    if (this.#condition !== "whole") return;
    this.#written = span;
    this.#waiting.splice(0, entries.length);
    this.#entryBytes -= sizeBytes;
  }

  #cutTo(span: SegmentSpan | undefined): void {
    this.#condition = span === undefined ? "lost" : "cut short";
    this.#written = span ?? this.#written;
    this.#span = this.#written;
    this.#state = undefined;
    this.#waiting = [];
    this.#entryBytes = 0;
    this.#options.onLoss();
  }
}
