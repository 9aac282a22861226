// A manager's set of segments: lookup by index or time, gaps, and expiry. Segments are ordered by log index, never by
// time. They may overlap, because each manager chooses its own boundaries.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { IndexRange } from "../../../proto/gen/history-segments.ts";
import { KEEP_BYTES, KEEP_MS, SPARED_SHARE } from "./retention.ts";
import type { Segment } from "./segment.ts";
import type { Gap } from "./types.ts";

export class Segments {
  readonly #keepBytes: number;
  /** Sorted by first index. Lost segments stay until their files are removed. */
  #list: readonly Segment[] = [];
  #hasExpired = false;

  constructor(keepBytes: number = KEEP_BYTES) {
    this.#keepBytes = keepBytes;
  }

  get all(): readonly Segment[] {
    return this.#list.filter(({ condition }) => condition !== "lost");
  }

  get lastIndex(): number {
    return Math.max(0, ...this.all.map(({ span }) => span.lastIndex));
  }

  get diskBytes(): number {
    return this.#list.reduce((sum, { diskBytes }) => sum + diskBytes, 0);
  }

  get canGiveUp(): boolean {
    return this.diskBytes > this.#keepBytes * SPARED_SHARE;
  }

  add(segment: Segment): void {
    this.#list = [...this.#list, segment].sort((a, b) => a.span.baseIndex - b.span.baseIndex);
  }

  /** Returns the newest segment with entries in the range. */
  within({ after, upTo }: IndexRange): Segment | undefined {
    return this.#list.findLast(
      ({ condition, span }) => condition !== "lost" && Math.max(span.baseIndex, after) < Math.min(span.lastIndex, upTo),
    );
  }

  /**
   * Returns the segment that starts closest before `atMs`, so a temporarily wrong clock does not affect other times.
   */
  before(atMs: UnixMs): Segment | undefined {
    let best: Segment | undefined;
    let reached = -1;
    for (const segment of this.all) {
      const { baseIndex, fromMs, isRestored, lastIndex } = segment.span;
      const isKnownBetter = isRestored && baseIndex <= reached;
      if (!isKnownBetter && fromMs <= atMs && fromMs >= (best?.span.fromMs ?? 0)) best = segment;
      reached = Math.max(reached, lastIndex);
    }
    return best;
  }

  /** Returns the leader at the index where a segment starts, as far as the earlier segments show. */
  leaderAt(index: number): string {
    const span = this.within({ after: index - 1, upTo: index })?.span;
    if (span === undefined || span.electedIndex > index) return "";
    return [span.electedId, span.baseLeaderId].find((id) => id !== "") ?? this.leaderAt(span.baseIndex);
  }

  gaps(): readonly (Gap & IndexRange)[] {
    const gaps: (Gap & IndexRange)[] = [];
    let reached: Segment["span"] | undefined;
    for (const { span } of this.all) {
      if (reached !== undefined && span.baseIndex > reached.lastIndex) {
        const { lastIndex: after, toMs: fromMs } = reached;
        gaps.push({ after, upTo: span.baseIndex, fromMs, toMs: Math.max(fromMs, span.fromMs) });
      }
      if (span.lastIndex > (reached?.lastIndex ?? -1)) reached = span;
    }
    return gaps;
  }

  /** Returns the ranges worth fetching from other managers, oldest first. */
  wanted(): readonly IndexRange[] {
    const upTo = this.#hasExpired ? 0 : (this.all[0]?.span.baseIndex ?? 0);
    return upTo === 0 ? this.gaps() : [{ after: 0, upTo }, ...this.gaps()];
  }

  /**
   * Removes lost segments, then the oldest ones while over the age or size limit. Never removes the current segment.
   */
  async expire(nowMs: UnixMs, isCurrent: (segment: Segment) => boolean): Promise<void> {
    for (const segment of this.#list) if (segment.condition === "lost") await this.remove(segment);
    // Segments with future timestamps come from a wrong clock. They are removed along with the next expired segment.
    let lastOld = -1;
    for (const [position, { span }] of this.#list.entries()) {
      const times = [span.fromMs, span.toMs].filter((ms) => ms <= nowMs);
      if (times.some((ms) => ms >= nowMs - KEEP_MS)) break;
      if (times.length === 2) lastOld = position;
    }
    for (const [position, segment] of this.#list.entries()) {
      const isOld = position <= lastOld;
      if (isCurrent(segment) || (!isOld && this.diskBytes <= this.#keepBytes)) return;
      this.#hasExpired = true;
      await this.remove(segment);
    }
  }

  /** Removes the oldest segment early, in such a way that it is fetched again later. */
  giveUp(segment: Segment): Promise<void> {
    this.#hasExpired = false;
    return this.remove(segment);
  }

  async remove(segment: Segment): Promise<void> {
    await segment.remove();
    this.#list = this.#list.filter((each) => each !== segment);
  }
}
