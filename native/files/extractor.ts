// Extracts an archive into the root of a container that may be running. Neither the archive nor the container's
// processes can redirect a write outside that root. Files are renamed into place when complete, so an interrupted
// upload keeps the old file. Blocks, so use it only in a Worker.

import { chmodSync, closeSync, ftruncateSync, openSync, renameSync, rmdirSync, unlinkSync, writeSync } from "node:fs";
import { posix } from "node:path";
import { type SwarmError, invalid } from "../../proto/base/errors.ts";
import type { IdMap } from "../container/id-map.ts";
import { openEntry, listNames, pathIn } from "../tar/entry-handle.ts";
import { cleanPath } from "../tar/layer-applier.ts";
import {
  type DirFd,
  isMountPoint,
  makeDirectory,
  makeHardlink,
  makeNode,
  makeSymlink,
  setOwnerAndMode,
  setTimes,
  setTimesOf,
  setXattr,
} from "../tar/layer-syscalls.ts";
import { quoteName, type TarEntry, type TarSink } from "../tar/tar-entry.ts";
import { type TempFiles, linkUnnamed, openUnnamed } from "./temp-files.ts";
import { entryForHost } from "./mapped-files.ts";
import type { Owner } from "./root-owner.ts";
import { type DirHandle, findDirectory, requireDirectory, resolveSymlinks } from "./root-paths.ts";

export interface ExtractOptions {
  /** The path components of the destination directory. */
  readonly into: readonly string[];
  /** The owner of all extracted files. If undefined, the archive's owners are used. */
  readonly owner: Owner | undefined;
  /** Reject replacing a directory with a non-directory, and the reverse. */
  readonly keepsKinds: boolean;
  readonly drafts: TempFiles;
  readonly idMap?: IdMap | undefined;
}

/** The entry being extracted. */
interface Current {
  readonly entry: TarEntry;
  readonly dir: DirHandle;
  /** The path components of `dir`. */
  readonly dirParts: readonly string[];
  readonly name: string;
  /** The temporary name, used until the entry is complete. */
  draft?: string;
  fd?: number;
  /** `fd` is an O_TMPFILE file that has not been linked yet. */
  isUnnamed?: boolean;
}

export class Extractor implements TarSink, Disposable {
  readonly #root: DirFd;
  readonly #options: ExtractOptions;
  /** Directory mtimes are set last, because creating a file changes its parent's mtime. */
  readonly #times = new Map<string, bigint>();
  #current: Current | undefined;

  constructor(root: DirFd, options: ExtractOptions) {
    this.#root = root;
    this.#options = options;
  }

  entry(archived: TarEntry): void {
    const entry = entryForHost({ ...archived, ...this.#options.owner }, this.#options.idMap);
    const parts = this.#partsOf(entry.path);
    const name = parts.at(-1);
    if (name === undefined || parts.length === this.#options.into.length) {
      if (entry.kind !== "directory") throw invalidEntry(entry, "would replace the destination directory");
      return;
    }
    const dirParts = parts.slice(0, -1);
    const current: Current = { entry, name, dirParts, dir: this.#directory(dirParts) };
    this.#current = current;
    if (entry.kind === "directory") this.#times.set(parts.join("/"), entry.mtimeNs);
    using old = openEntry(current.dir.fd, name);
    if (old !== undefined && this.#options.keepsKinds && old.stat.isDirectory() !== (entry.kind === "directory")) {
      const [was, comes] = old.stat.isDirectory() ? ["", "non-"] : ["non-", ""];
      throw invalid(
        `cannot overwrite ${was}directory ${quoteName(`/${parts.join("/")}`)} with ${comes}directory ${quoteName(entry.path)}`,
      );
    }
    if (old?.stat.isDirectory() === true && entry.kind === "directory") return;
    if (old === undefined || !isMountPoint(current.dir.fd, name)) this.#make(current);
    // A bind-mounted file can only be written in place.
    else if (entry.kind === "file" && old.stat.isFile()) current.fd = openSync(old.path, "w");
    else throw mountPointError(name);
  }

  data(bytes: Uint8Array, position: number): void {
    const fd = this.#current?.fd;
    if (fd === undefined) return;
    for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done, bytes.length - done, position + done);
  }

  end(): void {
    if (this.#current === undefined) return;
    const { dir, entry, fd, isUnnamed, name } = this.#current;
    if (fd !== undefined && isUnnamed === true) linkUnnamed(fd, { dir: dir.fd, name: this.#nameDraft(this.#current) });
    const { draft } = this.#current;
    if (fd !== undefined && entry.sparse) ftruncateSync(fd, entry.sizeBytes);
    if (entry.kind === "directory" || (draft !== undefined && entry.kind !== "hardlink"))
      this.#setMetadata(dir.fd, draft ?? name, entry);
    if (draft !== undefined) {
      using old = openEntry(dir.fd, name);
      if (old?.stat.isDirectory() === true) remove(dir.fd, name);
      renameSync(pathIn(dir.fd, draft), pathIn(dir.fd, name));
      // rename(2) leaves the temporary link in place if both names already refer to the same file.
      if (entry.kind !== "hardlink") delete this.#current.draft;
    }
    this[Symbol.dispose]();
  }

  /** Sets the directory mtimes. Call it after the last entry. */
  finish(): void {
    for (const [path, mtimeNs] of this.#times) {
      using dir = findDirectory(this.#root, [path]);
      if (dir !== undefined) setTimesOf(dir.fd, mtimeNs);
    }
  }

  /** Closes the current entry and removes it if it is incomplete. */
  [Symbol.dispose](): void {
    const current = this.#current;
    this.#current = undefined;
    if (current === undefined) return;
    using dir = current.dir;
    if (current.fd !== undefined) closeSync(current.fd);
    if (current.draft !== undefined) remove(dir.fd, current.draft);
  }

  #make(current: Current): void {
    const { entry } = current;
    const dir = current.dir.fd;
    if (entry.kind === "directory") {
      remove(dir, current.name);
      makeDirectory(dir, current.name, 0o700);
      return;
    }
    const unnamed = entry.kind === "file" ? openUnnamed(dir) : undefined;
    if (unnamed !== undefined) {
      current.fd = unnamed;
      current.isUnnamed = true;
      return;
    }
    const name = this.#nameDraft(current);
    if (entry.kind === "file") current.fd = openSync(pathIn(dir, name), "wx", 0o600);
    else if (entry.kind === "symlink") makeSymlink(dir, { name, target: entry.linkPath });
    else if (entry.kind === "hardlink") {
      const parts = this.#partsOf(entry.linkPath);
      using from = findDirectory(this.#root, parts.slice(0, -1));
      if (from === undefined || makeHardlink({ dir: from.fd, name: parts.at(-1) ?? "." }, { dir, name }) !== "made")
        throw invalidEntry(entry, `is a hard link to ${quoteName(entry.linkPath)}, which is missing or is a directory`);
    } else makeNode(dir, { name, kind: entry.kind, major: entry.deviceMajor, minor: entry.deviceMinor });
  }

  #nameDraft(current: Current): string {
    return (current.draft = this.#options.drafts.name(current.dirParts));
  }

  /** Sets the owner first, because chown clears setuid and file capabilities. */
  #setMetadata(dir: DirFd, name: string, entry: TarEntry): void {
    const { gid, uid } = entry;
    setOwnerAndMode(dir, { name, uid, gid, mode: undefined });
    setMode(dir, name, entry.mode);
    for (const [attribute, value] of entry.xattrs) {
      if (!/^(?:trusted|user)\.overlay\./.test(attribute)) setXattr(dir, { name, attribute, value });
    }
    setTimes(dir, { name, mtimeNs: entry.mtimeNs });
  }

  #partsOf(path: string): readonly string[] {
    if (/^\.\.(?:\/|$)/.test(posix.normalize(path)))
      throw invalidEntry({ path }, "is outside the destination directory");
    return [...this.#options.into, ...cleanPath(path)];
  }

  /** Opens a directory, creating it and its parents if needed. */
  #directory(parts: readonly string[]): DirHandle {
    const found = findDirectory(this.#root, parts);
    if (found !== undefined) return found;
    const real = resolveSymlinks(this.#root, parts);
    for (const [index, name] of real.entries()) {
      using above = requireDirectory(this.#root, real.slice(0, index));
      if (makeDirectory(above.fd, name, 0o755) === "made") setMode(above.fd, name, 0o755);
    }
    return requireDirectory(this.#root, real);
  }
}

/** Uses a handle, because chmod by name could follow a newly created symlink to a host file. */
function setMode(dir: DirFd, name: string, mode: number): void {
  using held = openEntry(dir, name);
  if (held?.stat.isSymbolicLink() === false) chmodSync(held.path, mode);
}

/** Removes recursively but stops at mount points, which the kernel protects only in the caller's own namespace. */
function remove(dir: DirFd, name: string, depth = 0): void {
  using held = openEntry(dir, name);
  if (held === undefined) return;
  if (isMountPoint(dir, name)) throw mountPointError(name);
  if (held.stat.isDirectory()) {
    for (const child of listNames(held.fd, depth)) remove(held.fd, child, depth + 1);
    rmdirSync(pathIn(dir, name));
  } else unlinkSync(pathIn(dir, name));
}

function mountPointError(name: string): SwarmError {
  return invalid(`cannot replace ${quoteName(name)}: it is a mount point`);
}

function invalidEntry({ path }: Pick<TarEntry, "path">, why: string): SwarmError {
  return invalid(`archive entry ${quoteName(path)} ${why}`);
}
