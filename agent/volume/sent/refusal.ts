// Records the change that a volume without a list has refused, so that the next `up` sends one that it can apply.

import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { changedAtOf } from "../../../proto/model/volume/directory.ts";
import type { StoredVolume } from "../types.ts";

const FILE = "refused";

export function noteRefusal({ path }: StoredVolume, atMs: number): Promise<void> {
  return writeAtomic(join(path, FILE), String(atMs), { sync: false });
}

/** Undefined once the volume has that change or a later one. */
export async function refusedAtOf({ path, record }: StoredVolume): Promise<number | undefined> {
  const atMs = Number(await readTextIfExists(join(path, FILE)));
  return atMs > changedAtOf(record) ? atMs : undefined;
}
