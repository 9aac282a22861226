// Data outside the cluster's own volumes: at a host path, or on a device. It has a home as a volume does, but only the
// user can copy it. The record of a host path is named by that path, which no volume's name can be.

import { invalid } from "../../base/errors.ts";
import { cleanPath, isWithin } from "../../base/path.ts";
import type { PathMount } from "../../gen/objects.ts";
import type { VolumeCopy } from "../../gen/volumes.ts";

/** Per report of a node. Any further path counts as local. */
export const HOST_PATHS_MAX = 500;
export const HOST_PATH_LENGTH_MAX = 4_095;

/** File systems that several hosts mount at once, as mount(2) and /proc/self/mountinfo name them. */
const FILE_SERVER_TYPES =
  /^(fuse\.)?(nfs4?|cifs|smb3|ceph(-fuse)?|glusterfs|gfs2|ocfs2|lustre|gpfs|beegfs|afs|mfs|moosefs|juicefs|seaweedfs|sshfs|s3fs|gcsfuse|rclone)$/;

export function isFileServerType(type: string): boolean {
  return FILE_SERVER_TYPES.test(type);
}

export function isHostPath(name: string): boolean {
  return name.startsWith("/");
}

/** The path in a volume's `device` option, unless that names a file server or memory. */
export function localDeviceOf({ device = "", type = "" }: Readonly<Record<string, string>>): string | undefined {
  return /^\/[^/]/.test(device) && type !== "tmpfs" && !isFileServerType(type) ? device : undefined;
}

/** Also true for a device that is no path, such as a ZFS dataset. "host:/export" and "//host/share" are remote. */
export function hasLocalDevice(options: Readonly<Record<string, string>>): boolean {
  const { device = "", type = "" } = options;
  return (
    localDeviceOf(options) !== undefined ||
    (/^[^:/\\][^:]*$/.test(device) && !/^(tmpfs|ramfs|)$/.test(type) && !isFileServerType(type))
  );
}

/** Whether the cluster cannot move, replicate or back up the copy, although it may be a home. */
export function isOnHost({ hostStorage }: Pick<VolumeCopy, "hostStorage">): boolean {
  return hostStorage !== undefined;
}

/** Whether a path that is now on the mount at `current` shows what is beneath its earlier mount point. */
export function isUnmounted({ mountPoint }: Pick<PathMount, "mountPoint">, current: string): boolean {
  return mountPoint !== current && isWithin(mountPoint, current);
}

/** "volume data" or "host path /srv/db" */
export function dataTitle(name: string): string {
  return `${isHostPath(name) ? "host path" : "volume"} ${name}`;
}

/** Returns the name of the path's records. Throws InvalidArgument. */
export function checkedHostPath(path: string): string {
  if (!isHostPath(path) || path.length > HOST_PATH_LENGTH_MAX || path.includes("\0"))
    throw invalid(`a host path must be absolute, and have at most ${HOST_PATH_LENGTH_MAX} characters and no NUL byte`);
  return cleanPath(path);
}
