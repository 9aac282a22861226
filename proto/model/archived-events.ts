// Encodes events as Redis records. The leader writes one series, and all nodes write container events to another.

import type { UnixMs } from "../base/clock.ts";
import type { ClusterEvent } from "../gen/events.ts";
import { numberIn, textIn } from "./archive-use.ts";
import type { ArchiveRecord, FoundRecord, Series } from "./archive.ts";
import { outsideReason } from "./outside-reason.ts";

export const CLUSTER_EVENTS: Series = { topic: "events", part: "cluster" };
export const CONTAINER_EVENTS: Series = { topic: "events", part: "containers" };

const ATTRIBUTE = "attr.";

export function eventRecord(event: ClusterEvent, notBeforeMs: UnixMs = 0): ArchiveRecord {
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
    fields[ATTRIBUTE + name] = name === "reason" ? outsideReason(value) : value;
  return { atMs: Math.max(notBeforeMs, Math.floor(atUs / 1_000)), fields };
}

export function archivedEvent(record: FoundRecord): ClusterEvent {
  const names = Object.keys(record.fields).filter((name) => name.startsWith(ATTRIBUTE));
  return {
    type: textIn(record, "type"),
    action: textIn(record, "action"),
    id: textIn(record, "id"),
    attributes: Object.fromEntries(names.map((name) => [name.slice(ATTRIBUTE.length), textIn(record, name)])),
    atUs: numberIn(record, "us"),
    index: numberIn(record, "index"),
    place: numberIn(record, "place"),
  };
}

/** Compares log position, and also time, because a cluster restored from a backup reuses log indexes. */
export function comesAfter(event: ClusterEvent, last: ClusterEvent | undefined): boolean {
  return last === undefined || (event.index - last.index || event.place - last.place) > 0 || event.atUs > last.atUs;
}
