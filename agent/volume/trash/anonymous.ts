// Limits the anonymous volumes of tasks in the trash, to which a crash loop would add one for each attempt. Those that
// existed for the shortest time go first, so that a loop never displaces the volume of a task that ran for long.

import type { Trashed } from "./entry.ts";

/** For one path of one slot. */
export const PER_MOUNT_MAX = 3;
export const PER_NODE_MAX = 500;

export function surplusAnonymous(entries: readonly Trashed[]): readonly Trashed[] {
  const lifetimeMs = ({ record, removedAtMs }: Trashed): number => removedAtMs - record.createdAtMs;
  const ranked = entries
    .filter(({ record }) => record.containerId !== "")
    .sort((a, b) => lifetimeMs(b) - lifetimeMs(a));
  const groups = Map.groupBy(ranked, ({ id, record }) => record.slotMount ?? id);
  const allowed = new Set([...groups.values()].flatMap((group) => group.slice(0, PER_MOUNT_MAX)));
  const kept = new Set(ranked.filter((entry) => allowed.has(entry)).slice(0, PER_NODE_MAX));
  return ranked.filter((entry) => !kept.has(entry));
}
