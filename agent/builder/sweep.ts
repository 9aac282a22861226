// Removes files left by the builds of a previous daemon. The engine removes their containers, and the image store their
// layers.

import { existsSync } from "node:fs";
import { readdir, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { detachTmpfs, removeTree } from "../../native/index.ts";
import type { BuilderOptions } from "./job.ts";

export async function sweepBuilds({
  dir,
  records,
  runDir,
}: Pick<BuilderOptions, "dir" | "records" | "runDir">): Promise<void> {
  const namesIn = async (path: string): Promise<readonly string[]> => (existsSync(path) ? readdir(path) : []);
  for (const name of await namesIn(runDir)) await removeTmpfs(join(runDir, name));
  await removeTree(join(dir, "tmp"));
  for (const id of await namesIn(join(dir, "mounts")))
    if (records.get(id) === undefined) await removeTree(join(dir, "mounts", id));
}

export async function removeTmpfs(dir: string): Promise<void> {
  detachTmpfs(dir);
  await rmdir(dir);
}
