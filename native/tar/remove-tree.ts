// Removes a directory tree of any depth, including one whose paths exceed PATH_MAX. It runs in small steps on the
// thread pool, so it does not block the caller.

import { lstat, mkdir, opendir, readdir, rename, rm, rmdir, unlink } from "node:fs/promises";
import { join } from "node:path";
import { hasErrno } from "../../proto/base/errors.ts";

const UNLINKS_MAX = 16;

/** `path` need not exist. Nothing may write to the tree during removal. Rejects with node:fs errors. */
export async function removeTree(path: string): Promise<void> {
  try {
    await rm(path, { recursive: true, force: true });
  } catch (error) {
    if (!hasErrno(error, "ENAMETOOLONG")) throw error;
    await removeFlat(path);
  }
}

/** The same for a volume's files. Its memory does not depend on their number, whereas node:fs takes all at once. */
export async function removeLargeTree(path: string): Promise<void> {
  // Whatever stops this, such as a missing or very deep tree, is for removeTree to handle or report.
  await lstat(path)
    .then((stat) => (stat.isDirectory() ? removeInBatches(Buffer.from(path)) : undefined))
    .catch(() => undefined);
  await removeTree(path);
}

/** Names are handled as bytes, because they need not be UTF-8. */
async function removeInBatches(directory: Buffer): Promise<void> {
  const files: Buffer[] = [];
  const flush = (): Promise<unknown> => Promise.allSettled(files.splice(0).map((file) => unlink(file)));
  for await (const entry of await opendir(directory, { encoding: "latin1" })) {
    const child = Buffer.concat([directory, Buffer.from(`/${entry.name}`, "latin1")]);
    if (entry.isDirectory()) await removeInBatches(child).catch(() => undefined);
    else if (files.push(child) === UNLINKS_MAX) await flush();
  }
  await flush();
  await rmdir(directory);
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
