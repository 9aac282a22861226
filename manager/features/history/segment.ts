// A history segment: a complete state and the entries after it. The older part is on disk and the rest is buffered in
// memory. Readers see both, so they neither wait for writes nor need a writable disk.

import { diskErrorCode } from "../../../proto/base/disk.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { StoreChanges } from "../../../proto/gen/control.ts";
import type { SegmentBlock, SegmentEntry, SegmentSpan } from "../../../proto/gen/history-segments.ts";
import type { KindAndObject } from "../../persistence/store/events.ts";
import { BLOCK_BYTES, entriesBlock, entriesOf, objectsOf, stateBlocks } from "./blocks.ts";
import { failureText } from "./failure.ts";
import { type HistoryDirectory, type LoadedFile, createFile } from "./directory.ts";
import type { SegmentFile } from "./segment-file.ts";
import type { Detail } from "./types.ts";

/** The estimated size of an object in a buffered state. It is small because the object is shared with the store. */
const LISTED_BYTES = 64;
/** Error codes that mean the file is corrupt. Others, such as too many open files, are transient. */
const DAMAGE = new Set(["", "EIO", "ENOENT"]);

export interface SegmentOptions extends HistoryDirectory {
  /** Called when the segment loses data. */
  readonly onLoss: () => void;
}

export class Segment {
  readonly #options: SegmentOptions;
  #span: SegmentSpan;
  /** The span of the file, or of the state alone if there is no file yet. */
  #written: SegmentSpan;
  #file: SegmentFile | undefined;
  #state: readonly KindAndObject[] | undefined;
  /** Buffered entries, each with the span that ends at it. */
  #waiting: { readonly entry: SegmentEntry; readonly span: SegmentSpan }[] = [];
  #entryBytes = 0;
  #condition: "whole" | "cut short" | "lost" = "whole";

  constructor(
    options: SegmentOptions,
    from: LoadedFile | { readonly state: readonly KindAndObject[]; readonly span: SegmentSpan },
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

  /** Only an intact segment accepts entries. */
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

  /** Extends the span over log entries that change nothing. */
  extend(lastIndex: number): void {
    this.#span = { ...this.#span, lastIndex };
  }

  /**
   * Writes what is buffered at the time of the call. Calls must not overlap. After a failure the rest stays buffered.
   */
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

  /** Yields the state in parts. It is complete unless the segment's condition is "lost" afterwards. */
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

  /** Yields some or all of the entries after an index, in parts. Each part has every change up to its `upTo`. */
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

  /** Yields the file's blocks. At a corrupt block it stops and truncates the segment there. */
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
        throw new SwarmError("Unavailable", `failed to read history: ${text}`, { cause: error });
      if (this.#condition === "lost") return;
      this.#options.logger.warn("a history file is corrupt", { path: this.#file.path, error: text });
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
