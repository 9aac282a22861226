// Everything that changes the history's files, one thing at a time: what was recorded, in batches; what was fetched; what expires.
// While the disk takes nothing or is nearly full, entries wait in memory up to a bound, and then become a gap.

import type { Clock, UnixMs } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { Notice } from "../../proto/base/notice.ts";
import { Slots } from "../../proto/base/slots.ts";
import type { SegmentBlock, SegmentSpan } from "../../proto/gen/history-segments.ts";
import { BLOCK_BYTES } from "./blocks.ts";
import { failureText } from "./failure.ts";
import { createFile } from "./folder.ts";
import { RESERVE_BYTES, agingClock } from "./retention.ts";
import { Segment, type SegmentOptions } from "./segment.ts";
import type { Segments } from "./segments.ts";

/** What a crash takes of a batch, the log still has. */
const BATCH_MS = 5_000;
/** Above what the log replays at a start. */
const WAITING_BYTES_MAX = 48 * 1_048_576;
const NEVER = new AbortController().signal;

export interface WriterOptions extends SegmentOptions {
  readonly clock: Clock;
  readonly segments: Segments;
  readonly isCurrent: (segment: Segment) => boolean;
}

export class Writer {
  readonly #options: WriterOptions;
  readonly #turn = new Slots(1);
  readonly #begun = new Notice();
  readonly #due = new Notice();
  readonly #agingNow: () => UnixMs;
  #batchBytes = 0;
  #isFailing = false;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#agingNow = agingClock(options.clock, options.segments.all[0]?.span.toMs ?? Infinity);
  }

  /** With a margin, or what was removed for room would be fetched and removed again and again. */
  async hasRoomToAdopt(): Promise<boolean> {
    return (await this.#freeBytes()) >= 2 * RESERVE_BYTES;
  }

  recorded(sizeBytes: number): void {
    this.#begun.raise();
    this.#batchBytes += sizeBytes;
    if (this.#batchBytes < BLOCK_BYTES) return;
    this.#batchBytes = 0;
    if (!this.#isFailing) this.#due.raise();
    // Here and not after a write, which may hang; but not in the midst of the recorder's work.
    queueMicrotask(() => this.#bound());
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#begun.wait(signal);
      const cancel = this.#options.clock.after(BATCH_MS, () => this.#due.raise());
      await this.#due.wait(signal).finally(cancel);
      await this.flush();
    }
  }

  /** A failure is logged, and tried again with the next batch. */
  flush(): Promise<void> {
    const { logger, segments } = this.#options;
    return this.#turn.run(async () => {
      this.#batchBytes = 0;
      try {
        try {
          await this.#makeRoom();
          for (const segment of segments.all) await segment.write();
        } finally {
          await this.#expire();
        }
        if (this.#isFailing) logger.info("history is written again");
        this.#isFailing = false;
      } catch (error) {
        const text = failureText(error);
        if (!this.#isFailing) logger.warn("history cannot be written, and waits in memory", { error: text });
        this.#isFailing = true;
        this.#bound();
        this.#begun.raise();
      }
    }, NEVER);
  }

  /** Keeps another manager's segment, in place of those that it contains. Throws what the disk throws. */
  adopt(span: SegmentSpan, blocks: readonly SegmentBlock[]): Promise<void> {
    const { isCurrent, segments } = this.#options;
    return this.#turn.run(async () => {
      const file = await createFile(this.#options, span, blocks);
      const contained = segments.all.filter(
        (each) => each.span.baseIndex >= span.baseIndex && each.span.lastIndex <= span.lastIndex && !isCurrent(each),
      );
      segments.add(new Segment(this.#options, { file, span }));
      for (const segment of contained) await segments.remove(segment);
      await this.#expire();
    }, NEVER);
  }

  /** The oldest files give way to the log. Throws when that is not enough. */
  async #makeRoom(): Promise<void> {
    const { isCurrent, logger, segments } = this.#options;
    let freeBytes = await this.#freeBytes();
    for (const segment of segments.all) {
      if (freeBytes >= RESERVE_BYTES || !segments.canGiveUp || isCurrent(segment) || segment.diskBytes === 0) break;
      logger.warn("the disk is nearly full: the oldest history is removed", { freeBytes });
      await segments.giveUp(segment);
      freeBytes += segment.diskBytes;
    }
    if (freeBytes < RESERVE_BYTES)
      throw new SwarmError("ResourceExhausted", `less than ${RESERVE_BYTES >> 20} MiB of the disk are free`);
  }

  async #freeBytes(): Promise<number> {
    const { dir, disk } = this.#options;
    await disk.makeDir(dir);
    return disk.freeBytes(dir);
  }

  #expire(): Promise<void> {
    const { isCurrent, segments } = this.#options;
    return segments.expire(this.#agingNow(), isCurrent);
  }

  #bound(): void {
    const { logger, segments } = this.#options;
    const sizeBytes = segments.all.reduce((sum, { waitingBytes }) => sum + waitingBytes, 0);
    if (sizeBytes <= WAITING_BYTES_MAX) return;
    logger.warn("history that could not be written is dropped, and leaves a gap", { sizeBytes });
    for (const segment of segments.all) segment.dropWaiting();
  }
}
