// The list of the snapshots that a volume can be restored from, in `pool/history/TIME.KIND.ID/data`. All that is known
// about one is in the name of its directory, so a rename adds it atomically.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { namesIn } from "../../../../proto/base/optional-files.ts";
import type { Pool } from "../pool.ts";

/** A "replaced" snapshot is data that a restore overwrote. It belongs to the trash, which alone deletes it. */
export type HistoryKind = "release" | "replaced" | "timed";

export interface HistoryInfo {
  /** 12 hexadecimal digits. The snapshots of several volumes that show one instant have the same ID. */
  readonly id: string;
  readonly kind: HistoryKind;
  readonly createdAtMs: number;
}

export interface HistoryEntry extends HistoryInfo {
  readonly dir: string;
}

const HISTORY = "history";
const NAME = /^(\d+)\.(release|replaced|timed)\.([0-9a-f]{12})$/;

/** Oldest first. */
export async function listHistory({ root }: Pick<Pool, "root">): Promise<readonly HistoryEntry[]> {
  const found = (await namesIn(join(root, HISTORY))).flatMap((name) => {
    const [, createdAtMs, kind, id] = NAME.exec(name) ?? [];
    if (id === undefined) return [];
    return { id, kind: kind as HistoryKind, createdAtMs: Number(createdAtMs), dir: join(root, HISTORY, name) };
  });
  return found.sort((a, b) => a.createdAtMs - b.createdAtMs);
}

/** Moves a directory with a read-only subvolume into the history. */
export async function addToHistory(pool: Pool, dir: string, info: HistoryInfo): Promise<HistoryEntry> {
  const parent = join(pool.root, HISTORY);
  const to = join(parent, [Math.floor(info.createdAtMs), info.kind, info.id].join("."));
  await mkdir(parent, { recursive: true, mode: 0o700 });
  await pool.move({ from: dir, to });
  return { ...info, dir: to };
}
