// Hashes a project's file or directory, and packs exactly what it hashed.

import { type Hash, createHash } from "node:crypto";
import { lstat, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { sum } from "../../../../proto/base/arrays.ts";
import { SwarmError, errorText, hasErrno, invalid, notFound } from "../../../../proto/base/errors.ts";
import { TAR_END, memberHeader } from "../../../../proto/base/tar-blocks.ts";
import { type HostMember, dataOf } from "../../pack.ts";
import { type ListOptions, hasLinuxOwners, hostPathOf, listFiles } from "./list-files.ts";

export interface ScannedFiles {
  readonly kind: "file" | "directory";
  /** A hash that is the same for every checkout of the same files. */
  readonly content: string;
  readonly bytes: number;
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
  async function* archive(content?: Hash): AsyncGenerator<Uint8Array> {
    try {
      for (const member of members) {
        if (member.type === undefined) continue;
        content?.update(identityOf(member, checkout));
        yield memberHeader({ ...member, type: member.type });
        for await (const piece of dataOf(member)) {
          signal?.throwIfAborted();
          content?.update(piece);
          yield piece;
        }
        if (member.size > 0) await checkUnchanged(member);
      }
    } catch (error) {
      fail(error);
    }
    yield TAR_END;
  }
  const [content, whole] = [createHash("sha256"), createHash("sha256")];
  for await (const piece of archive(content)) whole.update(piece);
  const skipped = members.filter(({ type }) => type === undefined).map(hostPathOf);
  return {
    kind: members[0]?.type === "5" ? "directory" : "file",
    content: content.digest("hex"),
    bytes: sum(members.map(({ size }) => size)),
    entries: members.length - skipped.length,
    skipped,
    rootOnly: hasLinuxOwners() ? [] : members.filter(({ mode }) => (mode & 0o004) === 0).map(hostPathOf),
    archiveHash: whole.digest("hex"),
    archive,
  };
}

/** Leaves out what depends on who checked the project out: their IDs, and whether their umask lets the group write. */
function identityOf({ gid, linkPath, mode, path, size, type, uid }: HostMember, checkout: Owner): string {
  const access = gid === checkout.gid ? [mode & ~0o020] : [mode, gid];
  return JSON.stringify([path, type, size, linkPath, uid === checkout.uid ? null : uid, access]);
}

async function checkUnchanged(member: HostMember): Promise<void> {
  const { mtimeMs, size } = await lstat(Buffer.from(member.hostPath, "latin1"));
  if (mtimeMs !== member.mtimeMs || size !== member.size)
    throw invalid(`${hostPathOf(member)} changed while it was being read: ${CHANGED}`);
}

function unreadable(path: string, cause: unknown): SwarmError {
  const denied = hasErrno(cause, "EACCES") ? "; make it readable, or run the command as a user who can read it" : "";
  const fix = hasErrno(cause, "ENOENT") ? `; ${CHANGED}` : denied;
  return new SwarmError("InvalidArgument", `cannot send ${path}: ${errorText(cause)}${fix}`, { cause });
}
