// Removes a directory tree of any depth, including one whose paths exceed PATH_MAX. It runs in small steps on the
// thread pool, so it does not block the caller.

import { lstat, mkdir, readdir, rename, rm, rmdir, unlink } from "node:fs/promises";
import { join } from "node:path";

/** `path` need not exist. Nothing may write to the tree during removal. Rejects with node:fs errors. */
export async function removeTree(path: string): Promise<void> {
  try {
    await rm(path, { recursive: true, force: true });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENAMETOOLONG") throw error;
    await removeFlat(path);
  }
}

/** Moves each subdirectory to the top, one level at a time, so that no path is more than two levels deep. */
async function removeFlat(path: string): Promise<void> {
  const top = `${path}.deep`;
  await mkdir(top, { recursive: true });
  await rename(path, join(top, "0"));
  let made = 1;
  for (let next = 0; next < made; next++) {
    const directory = join(top, String(next));
    for (const name of await readdir(directory, { encoding: "buffer" })) {
      const child = Buffer.concat([Buffer.from(`${directory}/`), name]);
      if ((await lstat(child)).isDirectory()) await rename(child, join(top, String(made++)));
      else await unlink(child);
    }
    await rmdir(directory);
  }
  await rmdir(top);
}
