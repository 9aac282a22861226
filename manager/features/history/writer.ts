// Serializes all changes to the history files: batched writes, fetched segments and expiry. While the disk is failing
// or nearly full, entries are buffered in memory up to a limit and then dropped, leaving a gap.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { SegmentBlock, SegmentSpan } from "../../../proto/gen/history-segments.ts";
import { BLOCK_BYTES } from "./blocks.ts";
import { failureText } from "./failure.ts";
import { createFile, rewriteKeys } from "./directory.ts";
import { RESERVE_BYTES, agingClock } from "./retention.ts";
import { Segment, type SegmentOptions } from "./segment.ts";
import type { Segments } from "./segments.ts";

/** A batch that is lost in a crash can be recovered from the log. */
const BATCH_MS = 5_000;
/** Larger than what the log replays at startup. */
const WAITING_BYTES_MAX = 48 * 1_048_576;

export interface WriterOptions extends SegmentOptions {
  readonly clock: Clock;
  readonly segments: Segments;
  readonly isCurrent: (segment: Segment) => boolean;
}

export class Writer {
  readonly #options: WriterOptions;
  readonly #turn = new Semaphore(1);
  readonly #never = new AbortController().signal;
  readonly #begun = new Notifier();
  readonly #due = new Notifier();
  readonly #agingNow: () => UnixMs;
  #batchBytes = 0;
  #isFailing = false;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#agingNow = agingClock(options.clock, options.segments.all[0]?.span.toMs ?? Infinity);
  }

  /** Requires a margin, or segments that were removed to free space would be fetched and removed repeatedly. */
  async hasRoomToAdopt(): Promise<boolean> {
    return (await this.#freeBytes()) >= 2 * RESERVE_BYTES;
  }

  recorded(sizeBytes: number): void {
    this.#begun.raise();
    this.#batchBytes += sizeBytes;
    if (this.#batchBytes < BLOCK_BYTES) return;
    this.#batchBytes = 0;
    if (!this.#isFailing) this.#due.raise();
    // Enforce the limit here, since a write may hang, but only after the recorder has finished its work.
    queueMicrotask(() => this.#bound());
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#begun.wait(signal);
      await this.#due.waitAtMost(this.#options.clock, BATCH_MS, signal);
      await this.flush();
    }
  }

  /** A failure is logged and retried with the next batch. */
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
        if (this.#isFailing) logger.info("history writes have resumed");
        this.#isFailing = false;
      } catch (error) {
        const text = failureText(error);
        if (!this.#isFailing) logger.warn("failed to write history; buffering it in memory", { error: text });
        this.#isFailing = true;
        this.#bound();
        this.#begun.raise();
      }
    }, this.#never);
  }

  /** Stores another manager's segment in place of the segments that it contains. Throws disk errors. */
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
    }, this.#never);
  }

  /** Throws disk errors. */
  rewriteKeys(): Promise<void> {
    return this.#turn.run(() => rewriteKeys(this.#options), this.#never);
  }

  /** Removes the oldest files to leave space for the log. Throws if that is not enough. */
  async #makeRoom(): Promise<void> {
    const { isCurrent, logger, segments } = this.#options;
    let freeBytes = await this.#freeBytes();
    for (const segment of segments.all) {
      if (freeBytes >= RESERVE_BYTES || !segments.canGiveUp || isCurrent(segment) || segment.diskBytes === 0) break;
      logger.warn("the disk is nearly full; removing the oldest history", { freeBytes });
      await segments.giveUp(segment);
      freeBytes += segment.diskBytes;
    }
    if (freeBytes < RESERVE_BYTES) throw exhausted(`less than ${RESERVE_BYTES >> 20} MiB of disk space is free`);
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
    logger.warn("dropped history that could not be written, leaving a gap", { sizeBytes });
    for (const segment of segments.all) segment.dropWaiting();
  }
}
