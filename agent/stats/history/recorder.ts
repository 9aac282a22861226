// Samples the node at the start of each minute, and writes the usage since the previous sample to the stats file and to
// Redis.

import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Figures } from "../../../proto/gen/figures.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";
import {
  LISTING_INTERVAL_MS,
  NODE_LIST,
  hourSeries,
  statsRecord,
  minuteSeries,
} from "../../../proto/model/monitoring/redis-stats.ts";
import {
  HOUR_MS,
  MINUTE_MS,
  SERVICES_MAX,
  busiestServices,
  averageBySteps,
  stepStart,
} from "../../../proto/model/monitoring/stats.ts";
import type { NodeSample, Run, Sampler, Span } from "../types.ts";
import type { MinuteFile } from "./minute-file.ts";
import { statsBetween } from "./rates.ts";

export interface RecorderOptions {
  readonly node: { readonly id: string; readonly name: string };
  readonly file: Pick<MinuteFile, "read" | "write">;
  readonly sampler: Sampler;
  readonly endedRuns: { within(span: Span): readonly Run[] };
  /** Whether the sampler already sees the containers of an earlier daemon. */
  readonly hasAdopted: () => boolean;
  readonly redis: Pick<RecordSink, "isSet" | "offer">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Minutes to queue while disk writes fail. Beyond this, the oldest are dropped. */
const UNWRITTEN_MAX = 120;
/** Prevents a timer that fires slightly early from recording the remainder as a separate minute. */
const SPAN_MS_MIN = 2_000;

export class Recorder {
  readonly #options: RecorderOptions;
  #unwritten: readonly Figures[] = [];
  #before: NodeSample | undefined;
  #isFailing = false;
  #listedAtMs = -Infinity;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, hasAdopted, logger } = this.#options;
    for (let ms = 0; ms < MINUTE_MS && !hasAdopted(); ms += SPAN_MS_MIN) await clock.sleep(SPAN_MS_MIN, signal);
    for (;;) {
      try {
        await this.#record(signal);
        this.#isFailing = false;
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError) throw error;
        if (!this.#isFailing) logger.warn("failed to record stats; retrying every minute", { error: errorText(error) });
        this.#isFailing = true;
      }
      const nowMs = clock.now();
      await clock.sleep(stepStart(nowMs + SPAN_MS_MIN) + MINUTE_MS - nowMs, signal);
    }
  }

  /** The sample that began the current minute. */
  get lastSample(): NodeSample | undefined {
    return this.#before;
  }

  /** Like the file's `read`, but includes minutes that have not been written yet. */
  async *minutes(...[range, signal]: Parameters<MinuteFile["read"]>): AsyncGenerator<Figures, void, undefined> {
    const unwritten = this.#unwritten.filter(({ atMs }) => atMs >= range.sinceMs && atMs < range.untilMs);
    yield* this.#options.file.read({ sinceMs: range.sinceMs, untilMs: unwritten[0]?.atMs ?? range.untilMs }, signal);
    yield* unwritten;
  }

  async #record(signal: AbortSignal): Promise<void> {
    const [before, after] = [this.#before, await this.#options.sampler.sample(signal)];
    this.#before = after;
    if (before === undefined) return;
    const ended = this.#options.endedRuns.within({ before, after });
    const minute = { ...statsBetween({ before, after }, ended), atMs: stepStart(after.atMs - MINUTE_MS / 2) };
    this.#offer(minute);
    this.#unwritten = [...this.#unwritten, minute].slice(-UNWRITTEN_MAX);
    for (const each of this.#unwritten) {
      await this.#options.file.write(each);
      this.#unwritten = this.#unwritten.slice(1);
    }
    await this.#offerHour(minute.atMs + MINUTE_MS, signal);
  }

  async #offerHour(untilMs: number, signal: AbortSignal): Promise<void> {
    const { redis, node } = this.#options;
    if (!redis.isSet || untilMs % HOUR_MS !== 0) return;
    const range = { sinceMs: untilMs - HOUR_MS, untilMs, stepMs: HOUR_MS };
    for await (const hour of averageBySteps(this.minutes(range, signal), { range, withServices: true, services: [] }))
      if (hour.count * MINUTE_MS === HOUR_MS) redis.offer(hourSeries(node.id), statsRecord(hour));
  }

  #offer(minute: Figures): void {
    const { redis, node } = this.#options;
    if (!redis.isSet) return;
    redis.offer(
      minuteSeries(node.id),
      statsRecord({ ...minute, services: busiestServices(minute.services, SERVICES_MAX) }),
    );
    if (Math.abs(minute.atMs - this.#listedAtMs) < LISTING_INTERVAL_MS) return;
    this.#listedAtMs = minute.atMs;
    redis.offer(NODE_LIST, { atMs: minute.atMs, fields: node });
  }
}
