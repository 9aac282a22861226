// Reads a project's listed file or directory, and fails if a file has changed since it was listed.

import { lstatSync } from "node:fs";
import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { SwarmError, errorText, hasErrno, invalid, notFound } from "../../../../proto/base/errors.ts";
import { type HostMember, dataOf } from "../../pack.ts";
import { type ListOptions, hasLinuxOwners, hostPathOf, listFiles } from "./list-files.ts";

export interface ReadOptions extends ListOptions {
  /** Its owner is the user who checked the project out. Defaults to the parent of the path. */
  readonly projectDir?: string;
}

export type Owner = Pick<HostMember, "uid" | "gid">;
export type Member = HostMember & { readonly type: string };

export interface LocalFiles {
  /** The first is the file or directory itself. */
  readonly members: readonly Member[];
  /** The paths of sockets and devices, which are left out. */
  readonly skipped: readonly string[];
  /** The paths that lose their owner, so that only root can read them in a container. */
  readonly rootOnly: readonly string[];
  /** The owner of the project's directory. */
  readonly checkout: Owner;
  /** Pads the data to whole blocks of a tar. Throws InvalidArgument if the file has changed. */
  read(member: Member): AsyncIterable<Uint8Array>;
}

const CHANGED = "stop the program that writes there, and try again";

/** Throws NotFound if the path does not exist, and InvalidArgument if it cannot be stored. */
export async function localFiles(path: string, options: ReadOptions): Promise<LocalFiles> {
  const { projectDir = dirname(path), signal } = options;
  const fail = (error: unknown): never => {
    signal?.throwIfAborted();
    throw unreadable(path, error);
  };
  await stat(path).catch((error: unknown) => {
    throw hasErrno(error, "ENOENT") ? notFound(`${path} does not exist`) : unreadable(path, error);
  });
  const listed = await listFiles(path, options).catch(fail);
  return {
    members: listed.filter((member): member is Member => member.type !== undefined),
    skipped: listed.filter(({ type }) => type === undefined).map(hostPathOf),
    rootOnly: hasLinuxOwners() ? [] : listed.filter(({ mode }) => (mode & 0o004) === 0).map(hostPathOf),
    checkout: hasLinuxOwners() ? await stat(projectDir).catch(fail) : { uid: 0, gid: 0 },
    async *read(member) {
      try {
        for await (const piece of dataOf(member)) {
          signal?.throwIfAborted();
          yield piece;
        }
        if (member.size > 0) checkUnchanged(member);
      } catch (error) {
        fail(error);
      }
    },
  };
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
