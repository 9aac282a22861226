// The leader ships cluster events from its history to Redis. Progress is tracked only in Redis, so a new leader, a lost
// reply and a flushed Redis are all handled the same way: resume after the last event in Redis.

import { errorText } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { ClusterEvent } from "../../../proto/gen/events.ts";
import { type RedisWriter, newestRecord, retryWithRedis } from "../../../proto/model/redis/helpers.ts";
import { CLUSTER_EVENTS, eventFromRecord, comesAfter, eventRecord } from "../../../proto/model/redis/events.ts";
import type { History } from "../history/types.ts";
import type { Store } from "../../persistence/store/store.ts";
import { commitEvents } from "./commit-events.ts";

export interface ShipOptions extends RedisWriter {
  readonly history: History;
  readonly store: Pick<Store, "version">;
  readonly logger: Logger;
}

/** Reading pauses while this many events are queued. */
const BATCH_EVENTS = 1_000;
const GATHER_MS = 1_000;
/** Pause after a full batch, so that shipping a week of history does not starve the leader's other work. */
const REST_MS = 100;
const AFTER_FAILURE_MS = 10_000;

export async function shipEvents(options: ShipOptions, signal: AbortSignal): Promise<never> {
  const { clock, logger } = options;
  const onRetry = (error: unknown): void =>
    logger.warn("failed to send events to Redis; retrying", { error: errorText(error) });
  for (;;) {
    await retry({ clock, signal, delay: AFTER_FAILURE_MS, onRetry }, () => new EventShipper(options).run(signal));
    await clock.sleep(GATHER_MS, signal);
  }
}

function isSame(a: ClusterEvent | undefined, b: ClusterEvent | undefined): boolean {
  return a?.index === b?.index && a?.place === b?.place && a?.atUs === b?.atUs;
}

class EventShipper {
  readonly #options: ShipOptions;
  readonly #waiting: ClusterEvent[] = [];
  readonly #more = new Notifier();
  readonly #room = new Notifier();
  /** The event that should be the last one in Redis. */
  #last: ClusterEvent | undefined;
  /** Redis orders records by time, so their timestamps must never decrease, even if leaders' clocks differ. */
  #atMs = 0;

  constructor(options: ShipOptions) {
    this.#options = options;
  }

  /** Resolves when the last event in Redis is not the expected one, or the Redis setting changes. */
  async run(signal: AbortSignal): Promise<void> {
    this.#last = await retryWithRedis(this.#options, () => this.#newest(signal), signal);
    const group = new Group(signal);
    const unlisten = this.#options.redis.onChange(() => group.stop());
    group.spawn((stop) => this.#read(this.#last, stop));
    group.spawn((stop) => this.#write(stop).then(() => group.stop()));
    await group.join().finally(unlisten);
  }

  async #read(last: ClusterEvent | undefined, signal: AbortSignal): Promise<void> {
    const { history, store } = this.#options;
    // After a restore, an index from before it refers to a different entry, so reading then resumes by time instead.
    const isInLog = last !== undefined && last.index <= store.version && this.#atMs >= history.reach().fromMs;
    const from = isInLog ? { afterIndex: last.index - 1 } : { sinceMs: this.#atMs };
    for await (const commit of history.commits({ from, until: "never" }, signal)) {
      for (const event of commitEvents(commit)) if (comesAfter(event, last)) this.#waiting.push(event);
      this.#more.raise();
      while (this.#waiting.length >= BATCH_EVENTS) await this.#room.wait(signal);
    }
  }

  async #write(signal: AbortSignal): Promise<void> {
    const { redis, clock } = this.#options;
    for (;;) {
      while (this.#waiting.length === 0) await this.#more.wait(signal);
      const events = this.#waiting.splice(0, BATCH_EVENTS);
      this.#room.raise();
      const records = events.map((event) => {
        const record = eventRecord(event, this.#atMs);
        this.#atMs = record.atMs;
        return record;
      });
      const append = async (): Promise<boolean> => {
        if (!isSame(await this.#newest(signal), this.#last)) return false;
        await redis.write(CLUSTER_EVENTS, records, signal);
        // The first batch may be older than Redis's retention period and so not be stored. Redis is therefore asked
        // what its last event is.
        this.#last = this.#last === undefined ? await this.#newest(signal) : events.at(-1);
        return true;
      };
      if (!(await retryWithRedis(this.#options, append, signal))) return;
      await clock.sleep(events.length < BATCH_EVENTS ? GATHER_MS : REST_MS, signal);
    }
  }

  async #newest(signal: AbortSignal): Promise<ClusterEvent | undefined> {
    const record = await newestRecord(this.#options.redis, CLUSTER_EVENTS, signal);
    this.#atMs = Math.max(this.#atMs, record?.atMs ?? 0);
    return record && eventFromRecord(record);
  }
}
