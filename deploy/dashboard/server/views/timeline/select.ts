// Turns the daemon's events into those of the timeline, if they match the page's filters.

import { hash } from "node:crypto";
import type { EventMessage } from "../../../../docker/json/responses.ts";
import type { EventQuery, TimelineEvent } from "../../../api/timeline.ts";
import { ROUTINE_TYPES, isRoutine, summaryOf, toneOf } from "./describe.ts";

/** A container's event has all its labels. */
const ATTRIBUTES_MAX = 40;
const VALUE_LENGTH_MAX = 1_000;

/** The daemon applies the filters for type and author. */
export function eventTest({ q = "", show, type = "" }: Partial<EventQuery>): (event: EventMessage) => boolean {
  const words = q.toLowerCase().match(/\S+/g) ?? [];
  const showsAll = show === "all" || ROUTINE_TYPES.has(type);
  return (event) => {
    if (!showsAll && isRoutine(event)) return false;
    if (words.length === 0) return true;
    const summary = summaryOf(event).map((phrase) => (typeof phrase === "string" ? phrase : phrase.text));
    const text = [summary.join(""), event.Actor.ID, ...Object.values(event.Actor.Attributes ?? {})]
      .join("\n")
      .toLowerCase();
    return words.every((word) => text.includes(word));
  };
}

export function timelineEvent(event: EventMessage): TimelineEvent {
  const { Action, Actor, Type, timeNano } = event;
  const { by = "", reason = "" } = Actor.Attributes ?? {};
  const own = Object.entries(Actor.Attributes ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  const omitted = own.length - ATTRIBUTES_MAX;
  return {
    key: hash("sha256", JSON.stringify([timeNano, Type, Action, Actor.ID, own]), "base64url").slice(0, 16),
    atMs: Math.ceil(Math.round(timeNano / 1_000) / 1_000),
    tone: toneOf(event),
    summary: summaryOf(event),
    reason: reason.slice(0, VALUE_LENGTH_MAX),
    by,
    attributes: [
      ["Event", `${Type} ${Action}`],
      ["ID", Actor.ID],
      ...own.slice(0, ATTRIBUTES_MAX).map(([name, value]) => [name, value.slice(0, VALUE_LENGTH_MAX)] as const),
      ...(omitted > 0 ? [["Omitted", `${omitted} more attributes`] as const] : []),
    ],
  };
}
