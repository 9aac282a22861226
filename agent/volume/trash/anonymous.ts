// Limits the anonymous volumes of tasks in the trash, to which a crash loop would add one for each attempt. A service's
// removal adds those of all its tasks at once, and the running task's has then existed for the shortest time, so the
// newest stay as well as the longest-lived.

import type { Trashed } from "./entry.ts";

/** For one path of one slot: this many of the newest stay, and this many of the longest-lived. */
export const PER_MOUNT_KEPT = 3;
export const PER_NODE_MAX = 500;
/** A volume that existed for this long is not that of a crash loop, so only the node's limit applies to it. */
export const LONG_LIVED_MS = 3_600_000;

export function surplusAnonymous(entries: readonly Trashed[]): readonly Trashed[] {
  const longestFirst = entries
    .filter(({ record }) => record.containerId !== "")
    .sort((a, b) => lifetimeMs(b) - lifetimeMs(a));
  const groups = [...Map.groupBy(longestFirst, ({ id, record }) => record.slotMount ?? id).values()];
  const newest = (count: number): readonly Trashed[] =>
    groups.flatMap((group) => group.toSorted((a, b) => b.record.createdAtMs - a.record.createdAtMs).slice(0, count));
  const allowed = new Set([
    ...newest(PER_MOUNT_KEPT),
    ...groups.flatMap((group) => group.slice(0, PER_MOUNT_KEPT)),
    ...longestFirst.filter((entry) => lifetimeMs(entry) >= LONG_LIVED_MS),
  ]);
  const ranked = new Set([...newest(1), ...longestFirst.filter((entry) => allowed.has(entry))]);
  const kept = new Set(ranked.values().take(PER_NODE_MAX));
  return longestFirst.filter((entry) => !kept.has(entry));
}

function lifetimeMs({ record, removedAtMs }: Trashed): number {
  return removedAtMs - record.createdAtMs;
}
