// Writes a project's file into its volume, and tells whether a task has changed it since. The record of what was written
// is in the volume too, so that moves, replicas and backups keep the two together.
// Invariant: only `up --replace` overwrites a file that a task has changed, and that file goes to the trash.

import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, link, lstat, open, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../proto/base/disk.ts";
import { syncDirectory } from "../../proto/base/durable.ts";
import { hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { BoundFileState } from "../../proto/gen/volumes.ts";
import { FILES_ENTRY } from "../../proto/model/image/project-files.ts";
import { exists } from "./content.ts";
import type { VolumeSeed } from "./request.ts";

/** One line: the seed's content hash, when it was last replaced, and the fingerprint of the file that it wrote. */
const RECORD = "seed";
const RECORD_BYTES_MAX = 512;
const TEMPORARY = "new";
/** What `up --replace` displaced is retained under its name with this ending until its deployment has ended. */
const REPLACED = ".replaced";

/** The current file, or with REPLACED the displaced one. */
interface Version {
  readonly data: string;
  readonly ending: "" | typeof REPLACED;
}

/** Puts the file into the trash. */
export type TrashFile = (path: string) => Promise<void>;

/** `data` is the directory that containers mount. Returns undefined if it has no file yet. */
export function boundFileState(data: string, signal: AbortSignal): Promise<BoundFileState | undefined> {
  return stateOf({ data, ending: "" }, signal);
}

async function stateOf({ data, ending }: Version, signal: AbortSignal): Promise<BoundFileState | undefined> {
  await using file = await openFile(join(data, FILES_ENTRY + ending));
  if (file === undefined) return undefined;
  const [content = "", replacedAtMs, size, hash] = await readRecord(data, RECORD + ending);
  // The size saves reading most databases.
  const changed = size !== String((await file.stat()).size) || hash !== (await hashOf(file, signal));
  return BoundFileState.create({ content, replacedAtMs: Number(replacedAtMs) || 0, changed });
}

/** Call it under the volume's lock. Containers that already run keep the file that they have mounted. */
export async function updateBoundFile(
  data: string,
  {
    files,
    layers,
    restoredAtMs = 0,
    trash,
  }: VolumeSeed & { readonly restoredAtMs?: number; readonly trash: TrashFile },
  signal: AbortSignal,
): Promise<void> {
  const { content = "", path = "", replacedAtMs = 0 } = files ?? {};
  const state = await boundFileState(data, signal);
  const isKept = state !== undefined && (state.changed || state.content === content);
  const replaces = state !== undefined && replacedAtMs > Math.max(state.replacedAtMs, restoredAtMs);
  if (isKept && !replaces) return;
  await using source = layers?.[0] === undefined ? undefined : await openFile(join(layers[0], FILES_ENTRY));
  if (source === undefined) throw preconditionError(`the project files of ${path} are not a regular file`);
  const { gid, mode, size, uid } = await source.stat();
  const record = [content, Math.max(replacedAtMs, state?.replacedAtMs ?? 0), size, await hashOf(source, signal)];
  if (replaces) await retain(data, { atMs: replacedAtMs, trash }, signal);
  // After a crash between these two, the file counts as changed, which loses nothing.
  await replace(data, FILES_ENTRY, async (file) => {
    await writeFile(file, chunksOf(source), { signal });
    await file.chown(uid, gid);
    await file.chmod(mode & 0o777);
  });
  await replace(data, RECORD, (file) => file.writeFile(record.join(" ")));
  await syncDirectory(data);
}

/** Gives up or puts back what the replacement of this time displaced. Call it under the volume's lock. */
export async function settleBoundFile(
  data: string,
  { atMs, trash, undo }: { readonly atMs: number; readonly undo: boolean; readonly trash: TrashFile },
  signal: AbortSignal,
): Promise<void> {
  const [content = "", replacedAtMs, size, hash] = await readRecord(data, RECORD + REPLACED);
  if (Number(replacedAtMs) !== atMs) return;
  // After a crash, the file may have been put back already, or not yet replaced.
  if ((await exists(join(data, FILES_ENTRY + REPLACED))) && !(await isCurrent(data)))
    await trashIfChanged({ data, ending: undo ? "" : REPLACED }, trash, signal);
  if (undo) {
    await rename(join(data, FILES_ENTRY + REPLACED), join(data, FILES_ENTRY)).catch(unlessMissing);
    // With the replacement's time, a late task of the failed deploy does not repeat it.
    await replace(data, RECORD, (file) => file.writeFile([content, atMs, size, hash].join(" ")));
  }
  for (const name of [FILES_ENTRY, RECORD]) await rm(join(data, name + REPLACED), { force: true });
  await syncDirectory(data);
}

/** An attempt that a crash interrupted may have replaced the file already, so only the first one retains it. */
async function retain(
  data: string,
  { atMs, trash }: { readonly atMs: number; readonly trash: TrashFile },
  signal: AbortSignal,
): Promise<void> {
  if (Number((await readRecord(data, RECORD + REPLACED))[1]) === atMs) return;
  const [content = "", , size, hash] = await readRecord(data);
  // After a crash it is a link to the current file, which is about to be retained.
  if (!(await isCurrent(data))) await trashIfChanged({ data, ending: REPLACED }, trash, signal);
  await rm(join(data, FILES_ENTRY + REPLACED), { force: true });
  await link(join(data, FILES_ENTRY), join(data, FILES_ENTRY + REPLACED));
  await replace(data, RECORD + REPLACED, (file) => file.writeFile([content, atMs, size, hash].join(" ")));
  await syncDirectory(data);
}

async function trashIfChanged(version: Version, trash: TrashFile, signal: AbortSignal): Promise<void> {
  if ((await stateOf(version, signal))?.changed === true) await trash(join(version.data, FILES_ENTRY + version.ending));
}

/** Whether the displaced file is still the current one. */
async function isCurrent(data: string): Promise<boolean> {
  const inodeOf = async (name: string): Promise<number | undefined> =>
    (await lstat(join(data, name)).catch(unlessMissing))?.ino;
  return (await inodeOf(FILES_ENTRY)) === (await inodeOf(FILES_ENTRY + REPLACED));
}

/**
 * Makes a container's changed private copy the volume's file, unless another task has changed that. Call it under the
 * volume's lock. The file is linked, so later writes reach the volume too. Across file systems, each call copies it.
 */
export async function adoptBoundFile(
  data: string,
  { containerId, content, path }: Readonly<Record<"containerId" | "content" | "path", string>>,
  signal: AbortSignal,
): Promise<void> {
  await using source = await openFile(path);
  await using file = await openFile(join(data, FILES_ENTRY));
  if (source === undefined) return;
  const [own, stored] = [await source.stat(), await file?.stat()];
  await source.sync();
  if (stored?.ino === own.ino && stored.dev === own.dev) return;
  const [, replacedAtMs = "0", , origin] = await readRecord(data);
  // Copying rounds the time.
  const isOwnSnapshot = origin === containerId && (stored?.mtimeMs ?? 0) <= own.mtimeMs + 1;
  if (!isOwnSnapshot && (await boundFileState(data, signal))?.changed === true) return;
  // No file has this size, so it counts as changed.
  await replace(data, RECORD, (record) => record.writeFile([content, replacedAtMs, -1, containerId].join(" ")));
  await rm(join(data, TEMPORARY), { force: true });
  try {
    await link(path, join(data, TEMPORARY));
    await rename(join(data, TEMPORARY), join(data, FILES_ENTRY));
  } catch (error) {
    if (!hasErrno(error, "EXDEV")) throw error;
    await replace(data, FILES_ENTRY, async (copy) => {
      await writeFile(copy, chunksOf(source), { signal });
      await copy.chown(own.uid, own.gid);
      await copy.chmod(own.mode & 0o777);
      await copy.utimes(own.atime, own.mtime);
    });
  }
  await syncDirectory(data);
}

async function readRecord(data: string, name = RECORD): Promise<readonly string[]> {
  await using record = await openFile(join(data, name));
  const { buffer, bytesRead } = (await record?.read({ buffer: Buffer.alloc(RECORD_BYTES_MAX) })) ?? {};
  return buffer?.toString("utf8", 0, bytesRead).split(" ") ?? [];
}

/** Another container may mount the whole volume, so no link in it is followed, and no FIFO is waited for. */
async function openFile(path: string): Promise<FileHandle | undefined> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(unlessMissing);
  if (file === undefined || (await file.stat()).isFile()) return file;
  await file.close();
  throw preconditionError(`${path} is not a regular file: remove it`);
}

async function replace(data: string, name: string, write: (file: FileHandle) => Promise<void>): Promise<void> {
  const temporary = join(data, TEMPORARY);
  await rm(temporary, { force: true });
  await using file = await open(temporary, "wx", 0o600);
  await write(file);
  await file.sync();
  await rename(temporary, join(data, name));
}

async function hashOf(file: FileHandle, signal: AbortSignal): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of chunksOf(file)) {
    signal.throwIfAborted();
    hash.update(chunk);
  }
  return hash.digest("hex");
}

function chunksOf(file: FileHandle): AsyncIterable<Uint8Array> {
  return file.createReadStream({ start: 0, autoClose: false });
}
