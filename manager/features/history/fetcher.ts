// Fetches missing segments from other managers, newest first. Blocks are sent decrypted over TLS, because each manager
// has its own keys. A manager that is offline is retried later.

import { withDeadline } from "../../../proto/base/abort.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { IndexRange, SegmentBlock } from "../../../proto/gen/history-segments.ts";
import { failureText } from "./failure.ts";
import type { Segments } from "./segments.ts";
import type { Writer } from "./writer.ts";

const RETRY_FIRST_MS = 1_000;
/** Also the interval at which segments expire in an idle cluster. */
const RETRY_MAX_MS = 3_600_000;
const SEGMENT_TIMEOUT_MS = 60_000;
const SEGMENT_BYTES_MAX = 128 * 1_048_576;

/** Another manager's HistorySegments.Fetch. */
export type Source = (range: IndexRange, signal: AbortSignal) => AsyncIterable<SegmentBlock>;

export interface FetcherOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly segments: Segments;
  readonly writer: Writer;
  readonly onProgress: () => void;
}

export class Fetcher {
  readonly #options: FetcherOptions;
  readonly #due = new Notifier();
  readonly #backoff: Backoff;
  #sources: (() => readonly Source[]) | undefined;
  /** Fetch rounds since the last loss. */
  #rounds = 0;

  constructor(options: FetcherOptions) {
    this.#options = options;
    this.#backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random: options.random });
  }

  /**
   * Whether a gap may be filled soon. The first round often runs before this manager has caught up, so a gap counts as
   * lasting only after two.
   */
  get isFetching(): boolean {
    return this.#rounds < 2 && (this.#sources?.().length ?? 0) > 0;
  }

  /** Starts fetching again because something new is missing. */
  want(): void {
    this.#rounds = 0;
    this.#backoff.reset();
    this.#due.raise();
  }

  async run(sources: () => readonly Source[], signal: AbortSignal): Promise<void> {
    const { clock, logger, onProgress, writer } = this.#options;
    this.#sources = sources;
    for (;;) {
      await this.#due.waitAtMost(clock, this.#backoff.nextMs(), signal);
      await writer.flush();
      for (const source of sources()) {
        try {
          await this.#fetchAll(source, signal);
        } catch (error) {
          logger.debug("failed to fetch history from a manager", { error: failureText(error) });
          signal.throwIfAborted();
        }
      }
      this.#rounds += 1;
      onProgress();
    }
  }

  async #fetchAll(source: Source, parent: AbortSignal): Promise<void> {
    const { clock, onProgress, segments, writer } = this.#options;
    const deadline = { clock, parent, ms: SEGMENT_TIMEOUT_MS, what: "fetching a segment" };
    for (let below = Infinity; ;) {
      const wanted = segments.wanted().findLast(({ after }) => after < below);
      if (wanted === undefined || !(await writer.hasRoomToAdopt())) return;
      const range = { after: wanted.after, upTo: Math.min(wanted.upTo, below) };
      const blocks = await withDeadline(deadline, (signal) => gather(source(range, signal)));
      // Never keep entries beyond the local log, because --force-new-cluster would reuse their indexes.
      const end = blocks.findLastIndex(({ span }) => span !== undefined && span.lastIndex <= segments.lastIndex);
      const span = blocks[end]?.span;
      below = Math.min(range.upTo - 1, blocks.at(-1)?.span?.baseIndex ?? range.after);
      if (span === undefined || span.lastIndex <= range.after) continue;
      await writer.adopt(span, blocks.slice(0, end + 1));
      onProgress();
    }
  }
}

async function gather(stream: AsyncIterable<SegmentBlock>): Promise<readonly SegmentBlock[]> {
  const blocks: SegmentBlock[] = [];
  let sizeBytes = 0;
  for await (const block of stream) {
    blocks.push(block);
    sizeBytes += block.packed.length;
    if (sizeBytes > SEGMENT_BYTES_MAX) throw exhausted(`a segment is larger than ${SEGMENT_BYTES_MAX} bytes`);
  }
  return blocks;
}
