// Encodes events as Redis records. The leader writes one series, and all nodes write container events to another.

import type { UnixMs } from "../../base/clock.ts";
import type { ClusterEvent } from "../../gen/events.ts";
import { recordNumber, recordText } from "./helpers.ts";
import type { RedisRecord, StoredRedisRecord, Series } from "./sink.ts";
import { redactReason } from "../monitoring/redact-reason.ts";

export const CLUSTER_EVENTS: Series = { topic: "events", part: "cluster" };
export const CONTAINER_EVENTS: Series = { topic: "events", part: "containers" };

const ATTRIBUTE = "attr.";

export function eventRecord(event: ClusterEvent, notBeforeMs: UnixMs = 0): RedisRecord {
  const { action, atUs, attributes, id, index, place, type } = event;
  const fields: Record<string, string> = {
    type,
    action,
    id,
    us: String(atUs),
    index: String(index),
    place: String(place),
  };
  for (const [name, value] of Object.entries(attributes))
    fields[ATTRIBUTE + name] = name === "reason" ? redactReason(value) : value;
  if (event.shownReason !== undefined) fields["shown"] = event.shownReason;
  return { atMs: Math.max(notBeforeMs, Math.floor(atUs / 1_000)), fields };
}

export function eventFromRecord(record: StoredRedisRecord): ClusterEvent {
  const names = Object.keys(record.fields).filter((name) => name.startsWith(ATTRIBUTE));
  return {
    type: recordText(record, "type"),
    action: recordText(record, "action"),
    id: recordText(record, "id"),
    attributes: Object.fromEntries(names.map((name) => [name.slice(ATTRIBUTE.length), recordText(record, name)])),
    ...("shown" in record.fields && { shownReason: recordText(record, "shown") }),
    atUs: recordNumber(record, "us"),
    index: recordNumber(record, "index"),
    place: recordNumber(record, "place"),
  };
}

/** Compares log position, and also time, because a cluster restored from a backup reuses log indexes. */
export function comesAfter(event: ClusterEvent, last: ClusterEvent | undefined): boolean {
  return last === undefined || (event.index - last.index || event.place - last.place) > 0 || event.atUs > last.atUs;
}
