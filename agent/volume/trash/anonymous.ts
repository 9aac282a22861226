// Limits the anonymous volumes of tasks in the trash, to which each replaced task adds one.
// Invariant: only the volume of a task that soon exited by itself is deleted early, and only for later attempts of the
// same slot and service version. All others are at most merged, so that the number of entries stays low.

import { join } from "node:path";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { namesIn } from "../../../proto/base/optional-files.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { kindOf } from "../backends.ts";
import type { VolumeCatalog } from "../catalog.ts";
import { DATA } from "../record.ts";
import type { Trashed } from "./entry.ts";
import { TRASH } from "./trash.ts";

/** Of a crash loop. By default a slot has this many tasks, whose volumes a service's removal adds at once. */
export const NEWEST_KEPT = 5;
/** The task before a crash loop has usually run for longer than those in it. */
export const LONGEST_KEPT = 3;
/** A volume that existed for this long is not that of a crash loop. */
export const LONG_LIVED_MS = 3_600_000;
/** A crash loop has ended once it has added nothing for this long. */
export const QUIET_MS = 600_000;
/** A node with more entries than this merges some. */
export const UNMERGED_MAX = 100;
export const MERGED_MAX = 50;

/** They stay as they are, and get another attempt only after a restart. */
const unmergeable = new WeakSet<Trashed>();

/** Never rejects, because the next volume brings another attempt. */
export async function limitAnonymous(catalog: VolumeCatalog, logger: Logger): Promise<void> {
  const { signal } = new AbortController();
  const { trash } = catalog;
  const limit = async (): Promise<void> => {
    for (const { id } of surplusAttempts(trash.list())) await trash.purge(id, signal);
    const chosen = nextToMerge(trash.list().filter((entry) => !unmergeable.has(entry)));
    if (chosen.length === 0) return;
    const { trashTogether } = await import("./files.ts");
    const merged = await trashTogether(catalog, chosen, (entry, error) => {
      unmergeable.add(entry);
      logger.warn("failed to merge a volume in the trash", { path: entry.path, error: errorText(error) });
    });
    const parts = chosen.filter((entry) => !unmergeable.has(entry));
    // One that was restored meanwhile shares its files with the merged entry.
    const isCurrent = parts.length > 0 && parts.every((entry) => trash.list().includes(entry));
    await Promise.all((isCurrent ? parts : [merged]).map(({ id }) => trash.purge(id, signal)));
  };
  await catalog.withLock(TRASH, limit, signal).catch((error: unknown) => {
    logger.warn("failed to limit the anonymous volumes in the trash", { error: errorText(error) });
  });
}

/** Deletes an entry's data, even if it was merged since the leader listed it. The lock keeps it from being merged now. */
export function purgeEntry(catalog: VolumeCatalog, id: string, signal: AbortSignal): Promise<void> {
  const { trash } = catalog;
  const purge = async (): Promise<void> => {
    for (const merged of trash.list()) {
      const dir = merged.parts?.[id];
      if (dir === undefined) continue;
      const data = join(merged.path, DATA);
      await catalog.discard(join(data, dir)).catch(unlessMissing);
      trash.sizes.delete(merged);
      if ((await namesIn(data)).length === 0) await trash.purge(merged.id, signal);
    }
    await trash.purge(id, signal);
  };
  return catalog.withLock(TRASH, purge, signal);
}

export function surplusAttempts(entries: readonly Trashed[]): readonly Trashed[] {
  return crashLoops(entries).flatMap((loop) => {
    const longest = loop.toSorted((a, b) => lifetimeMs(b) - lifetimeMs(a)).slice(0, LONGEST_KEPT);
    const newestFirst = loop.toSorted((a, b) => b.record.createdAtMs - a.record.createdAtMs);
    return newestFirst.slice(NEWEST_KEPT).filter((each) => !longest.includes(each) && lifetimeMs(each) < LONG_LIVED_MS);
  });
}

/**
 * The oldest entries of the stack that has the most, because a stack's label decides who may restore them. Merging
 * those of a crash loop in progress would exempt it from its limit.
 */
export function nextToMerge(entries: readonly Trashed[]): readonly Trashed[] {
  const sinceMs = (entries.at(-1)?.removedAtMs ?? 0) - QUIET_MS;
  const active = crashLoops(entries).filter((loop) => loop.some(({ removedAtMs }) => removedAtMs > sinceMs));
  const looping = new Set(active.flat().filter((entry) => lifetimeMs(entry) < LONG_LIVED_MS));
  const mergeable = entries.filter(
    (entry) => entry.record.containerId !== "" && kindOf(entry.record) === "directory" && !looping.has(entry),
  );
  if (mergeable.length <= UNMERGED_MAX) return [];
  const stacks = Map.groupBy(mergeable, ({ record }) => record.labels[STACK_LABEL]);
  const [largest = []] = [...stacks.values()].sort((a, b) => b.length - a.length);
  return largest.length > 1 ? largest.slice(0, MERGED_MAX) : [];
}

function crashLoops(entries: readonly Trashed[]): readonly (readonly Trashed[])[] {
  const attempts = entries.filter(({ attemptOf }) => attemptOf !== undefined);
  return [...Map.groupBy(attempts, ({ attemptOf, id, record }) => `${attemptOf} ${record.slotMount ?? id}`).values()];
}

function lifetimeMs({ record, removedAtMs }: Trashed): number {
  return removedAtMs - record.createdAtMs;
}
