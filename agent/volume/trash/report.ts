// Builds the pages in which a node reports its trash.

import { statfs } from "node:fs/promises";
import { isNearlyFull } from "../../../proto/base/disk-full.ts";
import {
  type ReportTrashRequest,
  Remover_Role as Role,
  TrashEntry,
  TrashedVolume_Cause as Cause,
} from "../../../proto/gen/trashed-volumes.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { sizedOptions } from "../../../proto/model/volume/sized.ts";
import { isSpare } from "../copy-rules.ts";
import { copyOf } from "../record.ts";
import type { Trashed } from "./entry.ts";
import type { NodeTrash } from "./trash.ts";
import { excessBytes } from "./usage.ts";

const PAGE_MAX = 100;

export async function pressureOn(
  trash: NodeTrash,
  entries: readonly Trashed[],
): Promise<{ readonly excess: number; readonly isNear: boolean }> {
  // The space of a purge in progress would be requested twice.
  const wasPurging = trash.isPurging;
  const counts = await statfs(trash.dir);
  const isSettled = ![wasPurging, trash.isPurging].includes(true) && trash.list() === entries;
  return { excess: isSettled ? excessBytes(counts) : 0, isNear: isNearlyFull(counts, false) };
}

export function pagesOf(
  trash: NodeTrash,
  { entries, nowMs }: { readonly entries: readonly Trashed[]; readonly nowMs: number },
): readonly Pick<ReportTrashRequest, "after" | "entries" | "through">[] {
  const sorted = entries.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const pages = [];
  for (let from = 0; from < sorted.length; from += PAGE_MAX) {
    const page = sorted.slice(from, from + PAGE_MAX);
    pages.push({
      entries: page.map((entry) => messageOf(entry, { nowMs, sizeBytes: trash.sizes.get(entry) })),
      after: sorted[from - 1]?.id ?? "",
      through: from + page.length < sorted.length ? (page.at(-1)?.id ?? "") : "",
    });
  }
  return pages;
}

function messageOf(
  { cause, id, record, removedAtMs, remover }: Trashed,
  { nowMs, sizeBytes }: { readonly nowMs: number; readonly sizeBytes: number | undefined },
): TrashEntry {
  const role = copyOf(record).state === "replica" ? Role.REPLICA : Role.STALE;
  return TrashEntry.create({
    id,
    name: record.name,
    stack: record.labels[STACK_LABEL] ?? "",
    ageMs: Math.max(0, Math.floor(nowMs - removedAtMs)),
    volume: {
      cause: cause === "removed" ? Cause.REMOVED : Cause.REPLACED,
      sizeBytes,
      capacityBytes: sizedOptions(record.options)?.capacityBytes ?? 0,
      createdAtMs: Math.floor(record.createdAtMs),
      // The leader names the role only in the removals that it performs.
      remover: isSpare(record) && (remover?.role ?? Role.CURRENT) === Role.CURRENT ? { ...remover, role } : remover,
    },
  });
}
