// Reads the newest events of a range and follows new ones, with bounded memory. The daemon sends the oldest event
// first, so the range is read backward in growing windows until there are enough.

import type { Clock } from "../../../../../proto/base/clock.ts";
import { invalid, unavailable } from "../../../../../proto/base/errors.ts";
import { Notifier } from "../../../../../proto/base/notifier.ts";
import type { SystemClient } from "../../../../client/api/system.ts";
import type { EventMessage } from "../../../../docker/json/responses.ts";
import { EVENTS_MAX, type EventBatch, type EventList, type EventQuery, mergeEvents } from "../../../api/timeline.ts";
import { eventTest, timelineEvent } from "./select.ts";

export interface EventSource {
  /** Its streams must end when the caller stops reading the batches. */
  readonly read: SystemClient["events"];
  readonly clock: Pick<Clock, "sleep">;
  /** By the manager's clock. */
  readonly nowMs: number;
  readonly signal: AbortSignal;
}

const HOUR_MS = 3_600_000;
const RANGES_MS = new Map([
  ["1h", HOUR_MS],
  ["", 24 * HOUR_MS],
  ["7d", 168 * HOUR_MS],
  ["all", Infinity],
]);
/** Where each window starts, before the end of the range. */
const WINDOWS_MS = [0.1, 1, 6, 24, 72, 168, Infinity].map((hours) => hours * HOUR_MS);
/** New events have the leader's time, which may be behind the manager's. */
const OVERLAP_MS = 60_000;
const BATCH_MS = 250;
const WARNINGS_MAX = 10;

export async function* eventBatches(source: EventSource, query: Partial<EventQuery>): AsyncGenerator<EventBatch> {
  const { before = "", by = "", range = "", service = "", type = "" } = query;
  const rangeMs = RANGES_MS.get(range);
  if (rangeMs === undefined) throw invalid(`invalid range "${range}": use 1h, 7d or all`);
  const endMs = before === "" ? source.nowMs : Math.min(parseTime(before), source.nowMs);
  const filters = Object.entries({ type, by, service }).flatMap(([key, value]) =>
    value === "" ? [] : { key, values: [value] },
  );
  const isShown = eventTest(query);
  const changed = new Notifier();
  const [warnings, notes] = [new Set<string>(), new Set<string>()];
  const state: { list: EventList; isLoading: boolean; failure?: { readonly error: unknown } } = {
    list: { events: [], isCut: false },
    isLoading: true,
  };
  const add = (events: EventMessage[]): void => {
    const newest = events.splice(0).reverse();
    const isCut = state.list.isCut || newest.length > EVENTS_MAX;
    state.list = mergeEvents({ ...state.list, isCut }, newest.slice(0, EVENTS_MAX).map(timelineEvent));
  };
  const collect = async (period: Period, into: EventMessage[]): Promise<void> => {
    for await (const message of source.read(
      { since: seconds(period.sinceMs), until: seconds(period.untilMs) },
      filters,
    )) {
      if ("Warning" in message) {
        const texts = message.Reason === "history-start" ? notes : warnings;
        if (texts.size < WARNINGS_MAX) texts.add(message.Warning);
      } else if (!isShown(message)) continue;
      // One extra event remains, to show that the list is cut.
      else if (into.push(message) > 2 * EVENTS_MAX) into.splice(0, EVENTS_MAX);
      if (period.untilMs === undefined) changed.raise();
    }
  };
  const readBackward = async (): Promise<void> => {
    let untilMs = endMs;
    for (const windowMs of WINDOWS_MS.filter((ms) => ms <= rangeMs)) {
      const [sinceMs, found] = [Math.max(1, endMs - windowMs), []];
      await collect({ sinceMs, untilMs }, found);
      add(found);
      changed.raise();
      if (state.list.isCut) break;
      untilMs = sinceMs;
    }
    state.isLoading = false;
    changed.raise();
  };
  const fail = (error: unknown): void => {
    state.failure = { error };
    changed.raise();
  };

  const live: EventMessage[] = [];
  const ended = unavailable("the manager closed the event stream");
  void readBackward().catch(fail);
  if (before === "") void collect({ sinceMs: endMs - OVERLAP_MS }, live).then(() => fail(ended), fail);
  let sent = new Set<string>();
  for (;;) {
    await changed.wait(source.signal);
    if (state.failure !== undefined) throw state.failure.error;
    add(live);
    const { isLoading, list } = state;
    const events = list.events.filter(({ key }) => !sent.has(key));
    sent = new Set(list.events.map(({ key }) => key));
    yield { events, isCut: list.isCut, warnings: [...warnings], notes: [...notes], isLoading };
    if (!isLoading && before !== "") return;
    await source.clock.sleep(BATCH_MS, source.signal);
  }
}

interface Period {
  readonly sinceMs: number;
  readonly untilMs?: number;
}

function seconds(atMs: number | undefined): string | undefined {
  return atMs === undefined ? undefined : (atMs / 1_000).toFixed(3);
}

export function parseTime(text: string): number {
  const atMs = Date.parse(text);
  if (!(atMs > 0)) throw invalid(`invalid time "${text}": use a timestamp such as 2026-01-02T13:23:37Z`);
  return atMs;
}
