// Judges whether an image may have filled a volume that has no record of it. A file keeps its time from the image, so
// one that a task wrote is younger than the volume, and an image with a file that is younger cannot have filled it.

import { lstat } from "node:fs/promises";
import { join } from "node:path";
import { hasErrno } from "../../proto/base/errors.ts";
import { pathIn } from "./image-files.ts";
import type { MergePlan } from "./merge.ts";
import { DATA } from "./record.ts";
import type { StoredVolume } from "./types.ts";

/** Whether tasks may have caused every difference. `plan` is the image's merge into the volume, from an empty list. */
export async function mayHaveFilled(
  imageRoot: string,
  { plan, volume: { path, record } }: { readonly plan: MergePlan; readonly volume: StoredVolume },
): Promise<boolean> {
  for (const name of [...plan.conflicts, ...plan.steps.map((step) => step.name)]) {
    const [ofImage, own] = await Promise.all([modifiedAtMs(imageRoot, name), modifiedAtMs(join(path, DATA), name)]);
    if (ofImage > record.createdAtMs || own < record.createdAtMs) return false;
  }
  return true;
}

/** A missing file may have been removed at any time. */
async function modifiedAtMs(root: string, name: string): Promise<number> {
  try {
    return (await lstat(pathIn(root, name))).mtimeMs;
  } catch (error) {
    if (hasErrno(error, "ENOENT") || hasErrno(error, "ENOTDIR")) return Infinity;
    throw error;
  }
}
