// Finds out what this node has at a host path. It never accesses a file server, because a call to one that hangs cannot
// be cancelled, and would hold a thread that all file operations share. The table of mounts says where those begin.

import { lstat, opendir, readlink } from "node:fs/promises";
import { posix } from "node:path";
import { hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { shellWord } from "../../proto/base/shell.ts";
import type { TaskVolumes } from "../../proto/gen/objects.ts";
import { type HostPathReport, HostStorage } from "../../proto/gen/volumes.ts";
import { isFileServerType, isUnmounted } from "../../proto/model/volume/host-path.ts";
import { fileExportOf } from "./file-export.ts";
import { type HostMount, type HostMounts, mountAt, pathInMount, readHostMounts } from "./host-mounts.ts";

/** As in Linux. */
const LINKS_MAX = 40;
/** Besides file servers, the file systems that wait for another program. */
const MAY_HANG = /^(autofs|9p|virtiofs|fuse(\..*)?)$/;

type Finding = Omit<HostPathReport, "path">;

/** Undefined if the path cannot be examined, or is below an automount point that is not mounted now. */
export async function examineHostPath(path: string, mounts: HostMounts): Promise<Finding | undefined> {
  try {
    const found = await resolveHostPath(path, mounts);
    if (found === undefined) return undefined;
    if (found.isSocket) return { storage: HostStorage.SOCKET };
    const mount = mountBelowRoot(found.path, mounts);
    if (mount?.type === "autofs") return undefined;
    const mountPoint = mount?.dir ?? "/";
    if (mount === undefined || !isFileServerType(mount.type)) return { storage: HostStorage.LOCAL, mountPoint };
    const fileExport = fileExportOf(mount, pathInMount(found.path, mount));
    return { storage: HostStorage.FILE_SERVER, fileExport, mountPoint };
  } catch (error) {
    if (!hasErrno(error, "ENOENT") && !hasErrno(error, "ENOTDIR")) return undefined;
    // The error names the first part that is absent, with the links before it resolved.
    const absent = (error as NodeJS.ErrnoException).path ?? path;
    return { storage: HostStorage.ABSENT, mountPoint: mountAt(absent, mounts)?.dir ?? "/" };
  }
}

/** False if that is unknown, as on a file system that may hang. */
export async function isEmptyDirectory(path: string, mounts: HostMounts): Promise<boolean> {
  try {
    const found = await resolveHostPath(path, mounts);
    const parts = found?.path.split("/") ?? [];
    if (found === undefined || parts.some((_, at) => mayHang(parts.slice(0, at + 1).join("/") || "/", mounts)))
      return false;
    const dir = await opendir(found.path, { bufferSize: 1 });
    try {
      return (await dir.read()) === null;
    } finally {
      await dir.close();
    }
  } catch {
    // It is a file, or cannot be read, so it may have what a task needs.
    return false;
  }
}

export async function hostStorageOf(path: string, mounts: HostMounts): Promise<HostStorage | undefined> {
  return (await examineHostPath(path, mounts))?.storage;
}

/** Follows links up to the first file system that may hang. Undefined for a loop of links. */
export async function resolveHostPath(
  path: string,
  mounts: HostMounts,
): Promise<{ readonly path: string; readonly isSocket: boolean } | undefined> {
  const rest = path.split("/");
  let [dir, links] = ["/", 0];
  for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
    const next = posix.join(dir, name);
    if (mayHang(next, mounts)) return { path: posix.join(next, ...rest), isSocket: false };
    const found = await lstat(next);
    if (found.isSocket()) return { path: next, isSocket: true };
    if (!found.isSymbolicLink()) dir = next;
    else if ((links += 1) > LINKS_MAX) return undefined;
    else {
      const target = await readlink(next);
      if (target.startsWith("/")) dir = "/";
      rest.unshift(...target.split("/"));
    }
  }
  return { path: dir, isSocket: false };
}

function mayHang(path: string, mounts: HostMounts): boolean {
  const type = mountBelowRoot(path, mounts)?.type ?? "";
  return isFileServerType(type) || MAY_HANG.test(type);
}

/** Even a node that boots from a file server has its own root file system. */
function mountBelowRoot(path: string, mounts: HostMounts): HostMount | undefined {
  const mount = mountAt(path, mounts);
  return mount?.dir === "/" ? undefined : mount;
}

export type ExpectedPaths = Pick<TaskVolumes, "pathMounts" | "requiredPaths" | "servedPaths">;

/** Throws FailedPrecondition if a task would start without its data, as when a disk was not mounted at boot. */
export async function checkHostPaths(
  { pathMounts, requiredPaths, servedPaths }: ExpectedPaths,
  readMounts: () => Promise<HostMounts> = readHostMounts,
): Promise<void> {
  if (pathMounts.length + requiredPaths.length + servedPaths.length === 0) return;
  const mounts = await readMounts();
  for (const expected of pathMounts) {
    const { mountPoint, path } = expected;
    if (isUnmounted(expected, (await examineHostPath(path, mounts))?.mountPoint ?? mountPoint))
      throw preconditionError(
        `host path ${path} has its files on ${mountPoint}, which is not mounted on this node: mount it, or start without them with "tsswarm volume forget ${shellWord(path)}"`,
      );
  }
  for (const path of requiredPaths)
    if ((await hostStorageOf(path, mounts)) === HostStorage.ABSENT)
      throw preconditionError(
        `host path ${path} holds the task's data, but is missing on this node: put it back, or start without the data with "tsswarm volume forget ${shellWord(path)}"`,
      );
  for (const path of servedPaths)
    if (((await hostStorageOf(path, mounts)) ?? HostStorage.FILE_SERVER) !== HostStorage.FILE_SERVER)
      throw preconditionError(`host path ${path} has its data on a file server, which this node has not mounted there`);
}
