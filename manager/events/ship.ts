// The leader sends the cluster's events from its history to the Archive. Redis alone says how far they have come, so a new leader, a write
// whose answer was lost and a Redis that was emptied are one case: begin again after its last event.

import { AssertionError } from "../../proto/base/assert.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Group } from "../../proto/base/group.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notice } from "../../proto/base/notice.ts";
import type { ClusterEvent } from "../../proto/gen/events.ts";
import { type ArchiveWriter, newestIn, untilArchived } from "../../proto/model/archive-use.ts";
import { CLUSTER_EVENTS, archivedEvent, comesAfter, eventRecord } from "../../proto/model/archived-events.ts";
import type { History } from "../history/types.ts";
import type { Store } from "../store/store.ts";
import { eventsOf } from "./events-of.ts";

export interface ShipOptions extends ArchiveWriter {
  readonly history: History;
  readonly store: Pick<Store, "version">;
  readonly logger: Logger;
}

/** With so many waiting, history is read no further. */
const BATCH_EVENTS = 1_000;
const GATHER_MS = 1_000;
/** After a full batch: a week of history is sent beside the leader's work. */
const REST_MS = 100;
const AFTER_FAILURE_MS = 10_000;

export async function shipEvents(options: ShipOptions, signal: AbortSignal): Promise<never> {
  for (;;) {
    try {
      await new Shipping(options).run(signal);
      await options.clock.sleep(GATHER_MS, signal);
    } catch (error) {
      if (signal.aborted || error instanceof AssertionError) throw error;
      options.logger.warn("events cannot be sent to Redis; trying again", { error: errorText(error) });
      await options.clock.sleep(AFTER_FAILURE_MS, signal);
    }
  }
}

function isSame(a: ClusterEvent | undefined, b: ClusterEvent | undefined): boolean {
  return a?.index === b?.index && a?.place === b?.place && a?.atUs === b?.atUs;
}

class Shipping {
  readonly #options: ShipOptions;
  readonly #waiting: ClusterEvent[] = [];
  readonly #more = new Notice();
  readonly #room = new Notice();
  /** What Redis should end with. */
  #last: ClusterEvent | undefined;
  /** The Archive orders by time, so that of the records never goes back, though leaders' clocks differ. */
  #atMs = 0;

  constructor(options: ShipOptions) {
    this.#options = options;
  }

  /** Settles when Redis does not stand where it was left, or is another. */
  async run(signal: AbortSignal): Promise<void> {
    this.#last = await untilArchived(this.#options, () => this.#newest(signal), signal);
    const group = new Group(signal);
    const unlisten = this.#options.archive.onChange(() => group.stop());
    group.spawn((stop) => this.#read(this.#last, stop));
    group.spawn((stop) => this.#write(stop).then(() => group.stop()));
    await group.join().finally(unlisten);
  }

  async #read(last: ClusterEvent | undefined, signal: AbortSignal): Promise<void> {
    const { history, store } = this.#options;
    // An index from before a restore means another entry now.
    const isInLog = last !== undefined && last.index <= store.version && this.#atMs >= history.reach().fromMs;
    const from = isInLog ? { afterIndex: last.index - 1 } : { sinceMs: this.#atMs };
    for await (const commit of history.commits({ from, until: "never" }, signal)) {
      for (const event of eventsOf(commit)) if (comesAfter(event, last)) this.#waiting.push(event);
      this.#more.raise();
      while (this.#waiting.length >= BATCH_EVENTS) await this.#room.wait(signal);
    }
  }

  async #write(signal: AbortSignal): Promise<void> {
    const { archive, clock } = this.#options;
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
        await archive.write(CLUSTER_EVENTS, records, signal);
        // The first may be too old to be kept.
        this.#last = this.#last === undefined ? await this.#newest(signal) : events.at(-1);
        return true;
      };
      if (!(await untilArchived(this.#options, append, signal))) return;
      await clock.sleep(events.length < BATCH_EVENTS ? GATHER_MS : REST_MS, signal);
    }
  }

  async #newest(signal: AbortSignal): Promise<ClusterEvent | undefined> {
    const record = await newestIn(this.#options.archive, CLUSTER_EVENTS, signal);
    this.#atMs = Math.max(this.#atMs, record?.atMs ?? 0);
    return record && archivedEvent(record);
  }
}
