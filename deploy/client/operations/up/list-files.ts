// Lists what is stored of a project's file or directory, with the owners and modes that containers will see.

import { lstat, realpath } from "node:fs/promises";
import { isAbsolute, relative } from "node:path";
import { invalid } from "../../../../proto/base/errors.ts";
import { printBytes } from "../../../../proto/base/units.ts";
import { FILES_BYTES_MAX, FILES_ENTRIES_MAX, FILES_ENTRY } from "../../../../proto/model/image/project-files.ts";
import { linuxPath } from "../../host-files.ts";
import { type HostMember, byteString, membersOf } from "../../pack.ts";

export interface ListOptions {
  /** Absolute paths that are left out. Each leaves an empty mount point, even if it does not exist. */
  readonly exclude?: readonly string[];
  /** Those of `exclude` whose mount point is a file, whatever is there now. */
  readonly fileMountPoints?: readonly string[];
  /** Leaves out a name such as "/a/b", with all that is in it. */
  readonly skips?: ((name: string) => boolean) | undefined;
  readonly bytesMax?: number;
  /** Whether containers may write to the files. */
  readonly isWritable?: boolean;
  readonly signal?: AbortSignal;
}

const TOO_LARGE = "copy it to a node and bind it by its absolute path, or use a named volume";

/** Elsewhere, a file's owner is no user that a container could have. */
export function hasLinuxOwners(): boolean {
  return process.platform === "linux";
}

export function hostPathOf({ hostPath }: HostMember): string {
  return Buffer.from(hostPath, "latin1").toString();
}

/** A member's name as in a FileList. */
export function listName(path: string): string {
  return path.slice(FILES_ENTRY.length).replace(/\/$/, "") || "/";
}

/** Follows `path` if it is a symlink, as a bind mount does. The first member is the file or directory itself. */
export async function listFiles(path: string, options: ListOptions): Promise<readonly HostMember[]> {
  const { bytesMax = FILES_BYTES_MAX, fileMountPoints = [] } = options;
  const excluded = excludedNames(path, options.exclude ?? []);
  const root = { path: byteString(await realpath(path)), name: FILES_ENTRY };
  const members: HostMember[] = [];
  let bytes = 0;
  const isExcluded = (path: string): boolean => excluded.has(path) || options.skips?.(listName(path)) === true;
  for await (const member of membersOf(root, isExcluded)) {
    options.signal?.throwIfAborted();
    if (member.path.includes("/.wh."))
      throw invalid(`images reserve names that start with ".wh.": rename ${hostPathOf(member)}`);
    if ((bytes += member.size) > bytesMax) throw invalid(`it is larger than ${printBytes(bytesMax)}: ${TOO_LARGE}`);
    if (members.push(hasLinuxOwners() ? member : withoutOwner(member, options)) > FILES_ENTRIES_MAX)
      throw invalid(`it has more than ${FILES_ENTRIES_MAX} entries: ${TOO_LARGE}`);
  }
  const [first] = members;
  if (first?.type !== "0" && first?.type !== "5")
    throw invalid("it is a socket, a pipe or a device, which works only on its own host: bind it by its absolute path");
  for (const [name, hostPath] of excluded) {
    // An entry below a symlink would be unpacked at the link's target.
    if (members.some((member) => name.startsWith(`${member.path}/`))) continue;
    const isFile =
      fileMountPoints.includes(hostPath) || (await lstat(hostPath).catch(() => undefined))?.isFile() === true;
    members.push({ ...first, path: name, hostPath: byteString(hostPath), type: isFile ? "0" : "5" });
  }
  return members;
}

/** Returns the paths below `root`, by their names in the archive. */
function excludedNames(root: string, paths: readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    paths.toSorted().flatMap((path) => {
      const below = linuxPath(relative(root, path));
      const isOutside = isAbsolute(below) || /^(\.\.(\/|$)|$)/.test(below);
      return isOutside ? [] : [[`${FILES_ENTRY}/${byteString(below)}`, path]];
    }),
  );
}

/**
 * Docker Desktop lets every user of a container write to a bind mount. Private files keep their mode, because SSH and
 * PostgreSQL check it, and so do option files, which MySQL ignores if everyone can write to them.
 */
function withoutOwner(member: HostMember, { isWritable = false }: ListOptions): HostMember {
  const isShared = isWritable && (member.mode & 0o204) === 0o204 && !member.path.endsWith(".cnf");
  return { ...member, uid: 0, gid: 0, mode: isShared ? member.mode | 0o022 : member.mode };
}
