// The views of the timeline, and the rule by which both sides limit a list of events.

import type { NoParams, Status, Stream, Tone, View } from "./common.ts";

export const EVENTS_MAX = 500;

/** Text, or a link to a page. */
export type Phrase = string | { readonly text: string; readonly to: string };

export interface TimelineEvent {
  /** The same whenever the event is read. */
  readonly key: string;
  /** Rounded up, so that the cluster at this time includes the change. */
  readonly atMs: number;
  readonly tone: Tone;
  readonly summary: readonly Phrase[];
  readonly reason: string;
  /** Empty for an automatic change. */
  readonly by: string;
  readonly attributes: readonly (readonly [string, string])[];
}

export interface EventList {
  /** Newest first. */
  readonly events: readonly TimelineEvent[];
  /** Older events were left out. */
  readonly isCut: boolean;
}

export interface EventBatch extends EventList {
  /** All warnings so far. */
  readonly warnings: readonly string[];
  /** Where the history starts. Any longer range has these, so they are not warnings. */
  readonly notes: readonly string[];
  /** Older events are still being read. */
  readonly isLoading: boolean;
}

export interface EventQuery {
  readonly type: string;
  readonly by: string;
  readonly q: string;
  /** "1h", "7d", "all", or empty for 24 hours. */
  readonly range: string;
  /** The end of the range in ISO 8601. If empty, new events follow. */
  readonly before: string;
  /** "all" includes routine events. */
  readonly show: string;
  /** The service that the events belong to. */
  readonly service?: string;
}

/** Keeps the newest events, each once. Among events of the same time, added ones count as newer. */
export function mergeEvents(list: EventList, added: readonly TimelineEvent[]): EventList {
  const known = new Set(list.events.map(({ key }) => key));
  const fresh = new Map(added.filter(({ key }) => !known.has(key)).map((event) => [event.key, event]));
  const all = [...fresh.values(), ...list.events].sort((a, b) => b.atMs - a.atMs);
  return { events: all.slice(0, EVENTS_MAX), isCut: list.isCut || all.length > EVENTS_MAX };
}

export interface Reach {
  readonly fromMs: number;
  /** By the manager's clock. */
  readonly nowMs: number;
  readonly gaps: readonly { readonly fromMs: number; readonly toMs: number }[];
}

export interface ClusterSummary {
  readonly atMs: number;
  readonly services: readonly { readonly name: string; readonly image: string; readonly replicas: Status }[];
  readonly nodes: readonly { readonly id: string; readonly name: string; readonly status: Status }[];
}

export interface Change {
  readonly id: string;
  readonly summary: readonly Phrase[];
  readonly details: readonly string[];
  readonly authors: readonly string[];
}

export interface Changes {
  readonly changes: readonly Change[];
  readonly omitted: number;
}

export interface TimelineViews {
  readonly clusterSummary: View<NoParams, ClusterSummary>;
}

export interface TimelineStreams {
  readonly events: Stream<EventQuery, EventBatch>;
  readonly reach: Stream<NoParams, Reach>;
  /** One item: what changed between a time in ISO 8601 and now. */
  readonly changes: Stream<{ readonly since: string }, Changes>;
}
