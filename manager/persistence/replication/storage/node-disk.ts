// Implements proto/base/disk.ts on the real file system. Nothing is retried, because the log decides how to handle
// failures.

import { constants } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rename, rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { Disk, DiskFile, OpenMode } from "../../../../proto/base/disk.ts";

const FLAGS: Readonly<Record<OpenMode, string>> = { read: "r", write: "r+", create: "wx+" };

export const nodeDisk: Disk = {
  makeDir: async (path) => {
    const first = await mkdir(path, { recursive: true, mode: 0o700 });
    if (first === undefined) return;
    // A new directory is durable once its parent is synced. `first` is the topmost new directory.
    for (let made = path; ; made = dirname(made)) {
      await syncDir(dirname(made));
      if (made === first || made === dirname(made)) return;
    }
  },
  list: (path) => readdir(path),
  open: async (path, mode) => nodeFile(await open(path, FLAGS[mode], 0o600)),
  rename: ({ from, to }) => rename(from, to),
  remove: (path) => rm(path, { force: true }),
  syncDir,
  freeBytes: async (path) => {
    const { bavail, bsize } = await statfs(path);
    return bavail * bsize;
  },
};

async function syncDir(path: string): Promise<void> {
  await using handle = await open(path, "r");
  await handle.sync();
}

function nodeFile(handle: FileHandle): DiskFile {
  /** The same file opened with O_DSYNC, so that a durable write takes one system call instead of two. */
  let durable: FileHandle | undefined;
  return {
    size: async () => (await handle.stat()).size,
    read: async ({ offset, length }) => {
      const buffer = Buffer.alloc(length);
      let done = 0;
      while (done < length) {
        const { bytesRead } = await handle.read(buffer, done, length - done, offset + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
      return buffer.subarray(0, done);
    },
    write: (bytes, offset) => writeAll(handle, bytes, offset),
    writeDurably: async (bytes, offset) => {
      // Reopen by descriptor, because the file may have been renamed.
      durable ??= await open(`/proc/self/fd/${handle.fd}`, constants.O_WRONLY | constants.O_DSYNC);
      await writeAll(durable, bytes, offset);
    },
    sync: () => handle.datasync(),
    close: async () => {
      await durable?.close();
      await handle.close();
    },
  };
}

async function writeAll(handle: FileHandle, bytes: Uint8Array, offset: number): Promise<void> {
  let done = 0;
  while (done < bytes.length) {
    const { bytesWritten } = await handle.write(bytes, done, bytes.length - done, offset + done);
    done += bytesWritten;
  }
}
