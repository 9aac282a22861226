// Remembers the mount that has a volume's files, if that is not the one with its directory: a disk at `_data`, or under
// the path in its `device`. A disk that is not mounted leaves a directory behind, which would pass for an empty volume.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../proto/base/disk.ts";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { isUnmounted, localDeviceOf } from "../../proto/model/volume/host-path.ts";
import { isSystemPath } from "../../proto/model/volume/storage.ts";
import { kindOf } from "./backends.ts";
import { type HostMounts, readHostMounts } from "./host-mounts.ts";
import { examineHostPath } from "./host-storage.ts";
import { DATA, type VolumeRecord, isAnonymous } from "./record.ts";
import type { StoredVolume } from "./types.ts";

const FILE = "mount-point";

/**
 * Throws FailedPrecondition if the volume's disk is not mounted. `declared` are the options of the mount. If they name the
 * device, the leader tracks it as a host path, which "volume forget" can give up.
 */
export async function checkOwnDisk(volume: StoredVolume, declared: VolumeRecord["options"] = {}): Promise<void> {
  if (filesOf(volume) === undefined) return;
  const lost = await noteOwnDisk(volume, await readHostMounts());
  if (lost === undefined || (kindOf(volume.record) === "mount" && localDeviceOf(declared) !== undefined)) return;
  throw preconditionError(
    `volume ${volume.record.name} has its files on ${lost}, which is not mounted on this node: mount it, or delete ${join(volume.path, FILE)} to use what is there now`,
  );
}

/** Records the current mount point. Returns the recorded one instead if it is no longer mounted. */
export async function noteOwnDisk(volume: StoredVolume, mounts: HostMounts): Promise<string | undefined> {
  const path = filesOf(volume);
  const current = path === undefined ? undefined : (await examineHostPath(path, mounts))?.mountPoint;
  if (current === undefined) return undefined;
  const file = join(volume.path, FILE);
  const known = await readFile(file, "utf8").catch(unlessMissing);
  if (known !== undefined && isUnmounted({ mountPoint: known }, current)) return known;
  if (current === known || current === "/") return undefined;
  if (known === undefined && current === (await examineHostPath(volume.path, mounts))?.mountPoint) return undefined;
  await writeAtomic(file, current, { sync: true }).catch((error: unknown) => {
    // The volume was just removed, or the disk is full, which must not stop a container. The next start tries again.
    if (!hasErrno(error, "ENOENT") && !isDiskFull(error)) throw error;
  });
  return undefined;
}

function filesOf({ path, record }: StoredVolume): string | undefined {
  if (isAnonymous(record)) return undefined;
  if (kindOf(record) === "directory") return join(path, DATA);
  const device = kindOf(record) === "mount" ? localDeviceOf(record.options) : undefined;
  return device === undefined || isSystemPath(device) ? undefined : device;
}
