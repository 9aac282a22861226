// Finds out what this node has at a host path. It never accesses a file server, because a call to one that hangs cannot
// be cancelled, and would hold a thread that all file operations share. The table of mounts says where those begin.

import { lstat, readFile, readlink } from "node:fs/promises";
import { posix } from "node:path";
import { hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { isWithin } from "../../proto/base/path.ts";
import { shellWord } from "../../proto/base/shell.ts";
import type { TaskVolumes } from "../../proto/gen/objects.ts";
import { HostStorage } from "../../proto/gen/volumes.ts";
import { isFileServerType } from "../../proto/model/volume/host-path.ts";

/** As in Linux. */
const LINKS_MAX = 40;
/** Besides file servers, the file systems that wait for another program. */
const MAY_HANG = /^(autofs|9p|virtiofs|fuse(\..*)?)$/;

export type HostMounts = readonly { readonly dir: string; readonly type: string }[];

export async function readHostMounts(): Promise<HostMounts> {
  return parseHostMounts(await readFile("/proc/self/mountinfo", "utf8"));
}

/** Leaves out the root file system, because even a node that boots from a file server has its own. */
export function parseHostMounts(mountinfo: string): HostMounts {
  return mountinfo.split("\n").flatMap((line) => {
    const [before = "", after = ""] = line.split(" - ");
    const escaped = before.split(" ")[4] ?? "/";
    const dir = escaped.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)));
    return dir === "/" ? [] : { dir, type: after.split(" ")[0] ?? "" };
  });
}

/** Undefined if the path cannot be examined, or is below an automount point that is not mounted now. */
export async function hostStorageOf(path: string, mounts: HostMounts): Promise<HostStorage | undefined> {
  // A later mount hides an earlier one.
  const typeAt = (at: string): string => mounts.findLast(({ dir }) => isWithin(at, dir))?.type ?? "";
  const rest = path.split("/");
  let [dir, links] = ["/", 0];
  try {
    for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
      const next = posix.join(dir, name);
      if (isFileServerType(typeAt(next)) || MAY_HANG.test(typeAt(next)))
        return ofType(typeAt(posix.join(next, ...rest)));
      const found = await lstat(next);
      if (found.isSocket()) return HostStorage.SOCKET;
      if (!found.isSymbolicLink()) dir = next;
      else if ((links += 1) > LINKS_MAX) return undefined;
      else {
        const target = await readlink(next);
        if (target.startsWith("/")) dir = "/";
        rest.unshift(...target.split("/"));
      }
    }
    return HostStorage.LOCAL;
  } catch (error) {
    return hasErrno(error, "ENOENT") || hasErrno(error, "ENOTDIR") ? HostStorage.ABSENT : undefined;
  }
}

function ofType(type: string): HostStorage | undefined {
  if (type === "autofs") return undefined;
  return isFileServerType(type) ? HostStorage.FILE_SERVER : HostStorage.LOCAL;
}

export type ExpectedPaths = Pick<TaskVolumes, "requiredPaths" | "servedPaths">;

/** Throws FailedPrecondition if a task would start without its data, as when a disk was not mounted at boot. */
export async function checkHostPaths(
  { requiredPaths, servedPaths }: ExpectedPaths,
  readMounts: () => Promise<HostMounts> = readHostMounts,
): Promise<void> {
  if (requiredPaths.length + servedPaths.length === 0) return;
  const mounts = await readMounts();
  for (const path of requiredPaths)
    if ((await hostStorageOf(path, mounts)) === HostStorage.ABSENT)
      throw preconditionError(
        `host path ${path} holds the task's data, but is missing on this node: put it back, or start without the data with "tsswarm volume forget ${shellWord(path)}"`,
      );
  for (const path of servedPaths)
    if (((await hostStorageOf(path, mounts)) ?? HostStorage.FILE_SERVER) !== HostStorage.FILE_SERVER)
      throw preconditionError(`host path ${path} has its data on a file server, which this node has not mounted there`);
}
