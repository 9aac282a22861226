// Reads, copies and removes files in a directory that containers may be changing. Every path is a name in an open
// directory, so that no symlink can lead out of it.

import { createHash } from "node:crypto";
import { type Stats, constants } from "node:fs";
import * as fs from "node:fs/promises";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { exhausted, hasErrno, preconditionError } from "../../../proto/base/errors.ts";
import { type Access, DIRECTORY, type Entry } from "../../../proto/model/volume/file-list.ts";
import { contentOf } from "../../../proto/rpc/sent-files.ts";

const O_PATH = 0o10000000;
/** Each level holds descriptors. */
const DEPTH_MAX = 500;

/** Calls `use` with a path for the name, such as "/a/b". Returns undefined if its parent is not a directory. */
export async function atName<T>(
  { name, root }: Readonly<Record<"name" | "root", string>>,
  use: (path: Buffer) => Promise<T>,
): Promise<T | undefined> {
  const parts = name === "/" ? ["."] : name.split("/").slice(1);
  let dir: fs.FileHandle | undefined = await fs.open(root, O_PATH | constants.O_DIRECTORY);
  for (const part of parts.slice(0, -1)) {
    await using parent: fs.FileHandle = dir;
    dir = await openDirectory(pathIn(parent, part));
    if (dir === undefined) return undefined;
  }
  await using parent = dir;
  return await use(pathIn(parent, parts.at(-1) ?? ""));
}

export function statAt(path: Buffer): Promise<Stats | undefined> {
  return fs.lstat(path).catch(unlessMissing);
}

export function accessOf({ gid, mode, uid }: Access): Access {
  return { mode: mode & 0o7777, uid, gid };
}

export async function entryAt(path: Buffer, signal: AbortSignal): Promise<Entry | undefined> {
  const stat = await statAt(path);
  if (stat === undefined) return undefined;
  const [access, hash] = [accessOf(stat), createHash("sha256")];
  if (stat.isDirectory()) return { ...access, content: DIRECTORY };
  if (stat.isSymbolicLink())
    return { ...access, content: contentOf("2", hash.update(await fs.readlink(path, "buffer")).digest("base64url")) };
  if (!stat.isFile()) return { ...access, content: stat.isFIFO() ? contentOf("6") : "device or socket" };
  await using found = await openRegular(path);
  await using file = await fs.open(pathOf(found));
  const chunks: AsyncIterable<Uint8Array> = file.createReadStream({ autoClose: false, signal });
  for await (const chunk of chunks) hash.update(chunk);
  return { ...access, content: contentOf("0", hash.digest("base64url")) };
}

/** Does nothing if the path is not a directory. */
export async function eachChild(path: Buffer, use: (child: Buffer, name: string) => Promise<void>): Promise<void> {
  await using dir = await openDirectory(path);
  if (dir === undefined) return;
  for (const name of await fs.readdir(pathOf(dir), "latin1")) await use(pathIn(dir, name), name);
}

/** Visits everything below the path, each directory after its contents, with names such as "/a/b". */
export function walk(path: Buffer, visit: (path: Buffer, name: string) => Promise<void>, above = ""): Promise<void> {
  checkDepth(above.split("/").length);
  return eachChild(path, async (child, name) => {
    await walk(child, visit, `${above}/${name}`);
    await visit(child, `${above}/${name}`);
  });
}

export async function removeAt(path: Buffer): Promise<void> {
  const remove = async (each: Buffer): Promise<void> => {
    const stat = await statAt(each);
    if (stat !== undefined) await (stat.isDirectory() ? fs.rmdir(each) : fs.unlink(each));
  };
  await walk(path, remove);
  await remove(path);
}

export interface Cloning {
  readonly from: Buffer;
  readonly to: Buffer;
  /** Files on the same file system are linked, so one of the two names must go before either is written to. */
  readonly links: boolean;
}

/** Copies a tree with its owners, modes and times, if it exists. Pipes and sockets cannot cross file systems. */
export async function cloneAt({ from, links, to }: Cloning, signal: AbortSignal, depth = 0): Promise<void> {
  signal.throwIfAborted();
  checkDepth(depth);
  const stat = await statAt(from);
  if (stat === undefined) return;
  const isSpecial = !stat.isFile() && !stat.isDirectory() && !stat.isSymbolicLink();
  if (!stat.isDirectory() && (links || isSpecial) && ((await tryLink({ from, to })) || isSpecial)) return;
  if (stat.isSymbolicLink()) await fs.symlink(await fs.readlink(from, "buffer"), to);
  else if (stat.isFile()) {
    await using source = await openRegular(from);
    await using target = await fs.open(to, "wx", 0o600);
    await fs.copyFile(pathOf(source), pathOf(target), constants.COPYFILE_FICLONE);
  } else {
    await fs.mkdir(to, 0o700);
    await using dir = await fs.open(to, O_PATH | constants.O_DIRECTORY | constants.O_NOFOLLOW);
    await eachChild(from, (child, name) => cloneAt({ from: child, to: pathIn(dir, name), links }, signal, depth + 1));
  }
  await setAccess(to, accessOf(stat));
  await fs.lutimes(to, stat.atime, stat.mtime);
}

export async function setAccess(path: Buffer, { gid, mode, uid }: Access): Promise<void> {
  await fs.lchown(path, uid, gid);
  await using found = await fs.open(path, O_PATH | constants.O_NOFOLLOW);
  if (!(await found.stat()).isSymbolicLink()) await fs.chmod(pathOf(found), mode);
}

async function tryLink({ from, to }: Omit<Cloning, "links">): Promise<boolean> {
  try {
    await fs.link(from, to);
    return true;
  } catch (error) {
    if (hasErrno(error, "EXDEV")) return false;
    throw error;
  }
}

function openDirectory(path: Buffer): Promise<fs.FileHandle | undefined> {
  return fs.open(path, O_PATH | constants.O_DIRECTORY | constants.O_NOFOLLOW).catch((error: unknown) => {
    if (["ENOENT", "ENOTDIR", "ELOOP"].some((code) => hasErrno(error, code))) return undefined;
    throw error;
  });
}

/** Opening a device can have effects, so the file is identified first. */
async function openRegular(path: Buffer): Promise<fs.FileHandle> {
  const found = await fs.open(path, O_PATH | constants.O_NOFOLLOW);
  if ((await found.stat()).isFile()) return found;
  await found.close();
  throw preconditionError("a file was replaced while it was being read: try again");
}

function pathOf({ fd }: fs.FileHandle): string {
  return `/proc/self/fd/${fd}`;
}

function pathIn(dir: fs.FileHandle, name: string): Buffer {
  return Buffer.from(`${pathOf(dir)}/${name}`, "latin1");
}

export function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw exhausted(`directories are nested more than ${DEPTH_MAX} deep`);
}
