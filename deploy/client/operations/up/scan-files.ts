// Hashes a project's file or directory, and packs exactly what it hashed.

import { type Hash, createHash } from "node:crypto";
import { lstatSync } from "node:fs";
import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { sum } from "../../../../proto/base/arrays.ts";
import { SwarmError, errorText, hasErrno, invalid, notFound } from "../../../../proto/base/errors.ts";
import { TAR_END, memberHeader } from "../../../../proto/base/tar-blocks.ts";
import { type HostMember, dataOf } from "../../pack.ts";
import { type ListOptions, hasLinuxOwners, hostPathOf, listFiles, listName } from "./list-files.ts";
import { DIRECTORY, type Entry, type FileList } from "../../../../proto/model/volume/file-list.ts";
import { LIST_ENTRY, contentOf } from "../../../../proto/rpc/sent-files.ts";

export interface ScannedFiles {
  readonly kind: "file" | "directory";
  /** A hash that is the same for every checkout of the same files. */
  readonly content: string;
  readonly bytes: number;
  /** Set if the archive has less. */
  readonly sentBytes?: number;
  /** Includes the file or directory itself. */
  readonly entries: number;
  /** The paths of sockets and devices, which are left out. */
  readonly skipped: readonly string[];
  /** The paths that lose their owner, so that only root can read them in a container. */
  readonly rootOnly: readonly string[];
  /** The SHA-256 of `archive`. */
  readonly archiveHash: string;
  /** Reads the files again, as a tar. Throws InvalidArgument if one has changed. */
  archive(): AsyncIterable<Uint8Array>;
  readonly files: FileList;
  /** The owner of the project's directory. */
  readonly checkout: Owner;
  readonly hasList: boolean;
  /** The same scan, with an archive that has a packed SeedList and only some of the files. */
  withList(list: Uint8Array, includes: (name: string) => boolean): Promise<ScannedFiles>;
}

export interface ScanOptions extends ListOptions {
  /** Its owner is the user who checked the project out. Defaults to the parent of the path. */
  readonly projectDir?: string;
}

type Owner = Pick<HostMember, "uid" | "gid">;

const CHANGED = "stop the program that writes there, and try again";

/** Throws NotFound if the path does not exist, and InvalidArgument if it cannot be stored. */
export async function scanFiles(path: string, options: ScanOptions = {}): Promise<ScannedFiles> {
  const { projectDir = dirname(path), signal } = options;
  const fail = (error: unknown): never => {
    signal?.throwIfAborted();
    throw unreadable(path, error);
  };
  await stat(path).catch((error: unknown) => {
    throw hasErrno(error, "ENOENT") ? notFound(`${path} does not exist`) : unreadable(path, error);
  });
  const members = await listFiles(path, options).catch(fail);
  const checkout = hasLinuxOwners() ? await stat(projectDir).catch(fail) : { uid: 0, gid: 0 };
  const content = createHash("sha256");
  const files = new Map<string, Entry>();
  const record = (member: HostMember, data: Hash): void => {
    const entry = entryOf(member, { data, files });
    if (entry !== undefined) files.set(listName(member.path), entry);
  };
  async function* archive(
    packed: readonly HostMember[],
    list?: Uint8Array,
    isFirst = false,
  ): AsyncGenerator<Uint8Array> {
    try {
      for (const member of packed) {
        if (member.type === undefined) continue;
        const data = createHash("sha256");
        if (isFirst) content.update(identityOf(member, checkout));
        yield memberHeader({ ...member, type: member.type });
        let left = member.size;
        for await (const piece of dataOf(member)) {
          signal?.throwIfAborted();
          if (isFirst) content.update(piece);
          if (isFirst && left > 0) data.update(piece);
          left -= piece.length;
          yield piece;
        }
        if (member.size > 0) checkUnchanged(member);
        if (isFirst) record(member, data);
      }
    } catch (error) {
      fail(error);
    }
    if (list !== undefined)
      yield* [memberHeader({ path: LIST_ENTRY, size: list.length }), list, Buffer.alloc(-list.length & 511)];
    yield TAR_END;
  }
  const archiveHash = await hashOf(archive(members, undefined, true));
  const skipped = members.filter(({ type }) => type === undefined).map(hostPathOf);
  const scanned: ScannedFiles = {
    kind: members[0]?.type === "5" ? "directory" : "file",
    content: content.digest("hex"),
    bytes: sum(members.map(({ size }) => size)),
    entries: members.length - skipped.length,
    skipped,
    rootOnly: hasLinuxOwners() ? [] : members.filter(({ mode }) => (mode & 0o004) === 0).map(hostPathOf),
    archiveHash,
    archive: () => archive(members),
    files,
    checkout,
    hasList: false,
    async withList(list, includes) {
      const chosen = members.filter((member) => includes(listName(member.path)));
      // A hard link has no data of its own.
      const targets = new Set(chosen.flatMap(({ linkPath, type }) => (type === "1" ? linkPath : [])));
      const packed = members.filter((member) => targets.has(member.path) || includes(listName(member.path)));
      const sentBytes = sum(packed.map(({ size }) => size));
      const repack = (): AsyncIterable<Uint8Array> => archive(packed, list);
      return { ...scanned, hasList: true, sentBytes, archive: repack, archiveHash: await hashOf(repack()) };
    },
  };
  return scanned;
}

async function hashOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of pieces) hash.update(piece);
  return hash.digest("hex");
}

/** `files` has the earlier members, and so the target of a hard link. */
function entryOf(
  { gid, linkPath, mode, type, uid }: HostMember,
  { data, files }: { readonly data: Hash; readonly files: FileList },
): Entry | undefined {
  if (type === "1") return files.get(listName(linkPath));
  if (type === "5" || type === "6") return { mode, uid, gid, content: type === "5" ? DIRECTORY : contentOf(type) };
  return {
    mode,
    uid,
    gid,
    content: contentOf(type === "2" ? type : "0", data.update(linkPath, "latin1").digest("base64url")),
  };
}

/** Leaves out what depends on who checked the project out: their IDs, and whether their umask lets the group write. */
function identityOf({ gid, linkPath, mode, path, size, type, uid }: HostMember, checkout: Owner): string {
  const access = gid === checkout.gid ? [mode & ~0o020] : [mode, gid];
  return JSON.stringify([path, type, size, linkPath, uid === checkout.uid ? null : uid, access]);
}

function checkUnchanged(member: HostMember): void {
  const { mtimeMs, size } = lstatSync(Buffer.from(member.hostPath, "latin1"));
  if (mtimeMs !== member.mtimeMs || size !== member.size)
    throw invalid(`${hostPathOf(member)} changed while it was being read: ${CHANGED}`);
}

function unreadable(path: string, cause: unknown): SwarmError {
  const denied = hasErrno(cause, "EACCES") ? "; make it readable, or run the command as a user who can read it" : "";
  const fix = hasErrno(cause, "ENOENT") ? `; ${CHANGED}` : denied;
  return new SwarmError("InvalidArgument", `cannot send ${path}: ${errorText(cause)}${fix}`, { cause });
}
