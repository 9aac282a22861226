// Fingerprints a directory, to tell later, on any node, whether anything in it has changed.

import { createHash } from "node:crypto";
import { type BigIntStats, constants } from "node:fs";
import { lstat, open, readlink } from "node:fs/promises";
import { posix } from "node:path";
import { exhausted } from "../../proto/base/errors.ts";
import { countContents } from "./backup/contents.ts";

export interface Fingerprint {
  readonly entries: number;
  /** The hash of all names, modes, owners, sizes and modification times. */
  readonly listing: string;
  readonly content: string;
}

export interface Tree {
  readonly root: string;
  /** Paths such as "/uploads", from the root. The runtime creates them empty, which is no change. */
  readonly mountPoints: readonly string[];
}

interface Entry {
  /** In latin1, because a name need not be UTF-8. */
  readonly name: string;
  readonly kind: "directory" | "file" | "link" | "other";
  readonly isEmptyFile: boolean;
  readonly attributes: string;
}

const ENTRIES_MAX = 500_000;

export async function fingerprintOf(tree: Tree, signal: AbortSignal): Promise<Fingerprint> {
  const entries = await list(tree, ENTRIES_MAX, signal);
  return { entries: entries.length, listing: listingOf(entries), content: await contentOf(tree, entries, signal) };
}

/** Reads no more than the fingerprint covers, however much the directory has grown. */
export async function matches(tree: Tree, expected: Fingerprint, signal: AbortSignal): Promise<boolean> {
  try {
    const entries = await list(tree, Math.min(expected.entries, ENTRIES_MAX), signal);
    return listingOf(entries) === expected.listing && (await contentOf(tree, entries, signal)) === expected.content;
  } catch {
    // A directory that has grown or cannot be read counts as changed, which preserves it.
    signal.throwIfAborted();
    return false;
  }
}

async function list({ mountPoints, root }: Tree, limit: number, signal: AbortSignal): Promise<readonly Entry[]> {
  const ways = new Set(mountPoints.flatMap((path) => withParents(Buffer.from(path).toString("latin1"))));
  const found = [entryOf("/", await lstat(root, { bigint: true }))];
  await countContents(root, signal, (path, stat) => {
    if (found.length >= limit + ways.size) throw exhausted(`the directory has more than ${limit} entries`);
    found.push(entryOf(path.toString("latin1", Buffer.byteLength(root)), stat));
  });
  // In reverse, so that a directory comes after what it holds.
  const occupied = new Set(["/"]);
  const entries = [];
  for (const entry of found.toSorted((a, b) => (a.name < b.name ? 1 : -1))) {
    const isHollow = entry.isEmptyFile || (entry.kind === "directory" && !occupied.has(entry.name));
    if (isHollow && ways.has(entry.name)) continue;
    occupied.add(posix.dirname(entry.name));
    entries.push(entry);
  }
  return entries;
}

function withParents(path: string): readonly string[] {
  return path === "/" ? [] : [path, ...withParents(posix.dirname(path))];
}

function entryOf(name: string, stat: BigIntStats): Entry {
  const { gid, mode, mtimeMs, rdev, size, uid } = stat;
  const kind = stat.isDirectory() ? "directory" : stat.isFile() ? "file" : stat.isSymbolicLink() ? "link" : "other";
  // A directory's size depends on its file system, and a mount point changes its time.
  const attributes = [mode, uid, gid, rdev, ...(kind === "file" ? [size, mtimeMs] : [])].join(" ");
  return { name, kind, isEmptyFile: kind === "file" && size === 0n, attributes };
}

function listingOf(entries: readonly Entry[]): string {
  const hash = createHash("sha256");
  for (const { attributes, name } of entries) hash.update(`${name}\0${attributes}\0`);
  return hash.digest("hex");
}

async function contentOf({ root }: Tree, entries: readonly Entry[], signal: AbortSignal): Promise<string> {
  const hash = createHash("sha256");
  for (const { kind, name } of entries) {
    const path = Buffer.concat([Buffer.from(root), Buffer.from(name, "latin1")]);
    if (kind === "link") hash.update(await readlink(path, "buffer")).update("\0");
    if (kind !== "file") continue;
    await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const chunks: AsyncIterable<Uint8Array> = file.createReadStream({ autoClose: false });
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      hash.update(chunk);
    }
  }
  return hash.digest("hex");
}
