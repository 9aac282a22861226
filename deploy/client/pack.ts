// Packs a host file or directory as a tar stream. Symlinks are not followed. Names are byte strings, so that any
// encoding is preserved. A round trip to the thread pool costs more than most calls for a small file, so they are
// synchronous, with pauses for the event loop.

import { closeSync, constants, lstatSync, openSync, readSync, readdirSync, readlinkSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { causedBy } from "../../proto/base/errors.ts";
import { TAR_END, type TarMember, memberHeader } from "../../proto/base/tar-blocks.ts";
import { linuxMode, linuxPath } from "./host-files.ts";

const BLOCK = 512;
const PIECE_BYTES = 256 * 1024;

interface Location {
  readonly path: string;
  /** The name in the archive. If empty, only the directory's contents are packed. */
  readonly name: string;
}

export interface HostMember extends Required<Pick<TarMember, "path" | "mode" | "uid" | "gid" | "mtimeS" | "linkPath">> {
  /** As in TarMember. Undefined for a socket or a device, which is not packed. */
  readonly type: string | undefined;
  readonly size: number;
  readonly hostPath: string;
  readonly mtimeMs: number;
}

export function byteString(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export async function* pack({ path, name }: Location): AsyncGenerator<Uint8Array> {
  try {
    for await (const member of membersOf({ path: byteString(path), name: byteString(name) })) {
      if (member.type === undefined) continue;
      yield memberHeader({ ...member, type: member.type });
      yield* dataOf(member);
    }
  } catch (error) {
    throw causedBy(error, "FailedPrecondition", `cannot copy ${path}`);
  }
  yield TAR_END;
}

/** Yields in a stable order, parents first. `linked` holds the first name of each hard-linked file. */
export async function* membersOf(
  { path, name }: Location,
  isExcluded: (name: string) => boolean = () => false,
  linked: Map<string, string> = new Map(),
): AsyncGenerator<HostMember> {
  if (isExcluded(name)) return;
  await setImmediate();
  const file = Buffer.from(path, "latin1");
  const found = lstatSync(file);
  const { uid, gid, mtimeMs } = found;
  const [mode, mtimeS] = [linuxMode(found.mode) & 0o7777, Math.floor(mtimeMs / 1_000)];
  const member = { path: name, hostPath: path, linkPath: "", size: 0, mode, uid, gid, mtimeMs, mtimeS };
  if (found.isDirectory()) {
    const prefix = name === "" ? "" : `${name}/`;
    if (name !== "") yield { ...member, path: prefix, type: "5" };
    for (const child of readdirSync(file, "latin1").sort())
      yield* membersOf({ path: `${path}/${child}`, name: prefix + child }, isExcluded, linked);
  } else if (found.isSymbolicLink()) {
    yield { ...member, type: "2", mode: 0o777, linkPath: linuxPath(readlinkSync(file, "latin1")) };
  } else if (found.isFile()) {
    // Inode numbers on Windows and some file systems do not fit a number.
    const inode = found.nlink > 1 ? `${found.dev}:${lstatSync(file, { bigint: true }).ino}` : "";
    const linkPath = linked.get(inode);
    if (found.nlink > 1) linked.set(inode, linkPath ?? name);
    yield linkPath === undefined ? { ...member, type: "0", size: found.size } : { ...member, type: "1", linkPath };
  } else yield { ...member, type: found.isFIFO() ? "6" : undefined };
}

/** Yields the listed size, even if the file has grown since, padded to whole blocks. */
export async function* dataOf({ hostPath, size }: HostMember): AsyncGenerator<Uint8Array> {
  if (size === 0) return;
  const path = Buffer.from(hostPath, "latin1");
  const file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    for (let left = size; left > 0;) {
      await setImmediate();
      const buffer = Buffer.allocUnsafe(Math.min(left, PIECE_BYTES));
      const bytesRead = readSync(file, buffer);
      if (bytesRead === 0) throw new Error(`${path.toString()} was truncated while being read`);
      left -= bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    closeSync(file);
  }
  yield Buffer.alloc((BLOCK - (size % BLOCK)) % BLOCK);
}
