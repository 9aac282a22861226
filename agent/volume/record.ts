// A volume on disk: a directory with `_data`, which containers mount, and the metadata in `volume.json`. It is created
// atomically.

import { mkdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { unlessMissing } from "../../proto/base/disk.ts";
import { syncDirectory, writeAtomic } from "../../proto/base/durable.ts";
import { hasErrno } from "../../proto/base/errors.ts";
import { readJsonFile } from "../../proto/base/json-file.ts";
import { ANONYMOUS_LABEL } from "../../proto/model/volume/volume.ts";

export interface VolumeRecord {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The type, device and o options. Empty for a plain directory. */
  readonly options: Readonly<Record<string, string>>;
  readonly createdAtMs: number;
  /** The container with which the volume is removed, or empty if there is none. */
  readonly containerId: string;
  /** The plugin that stores it. Absent for the local driver. */
  readonly driver?: string;
  /** Where the plugin last mounted it. */
  readonly mountpoint?: string;
  /** Absent until the volume is first sealed, activated or retired. Read it with `copyOf`. */
  readonly copy?: CopyState;
  readonly growth?: PendingGrowth | undefined;
  /** Absent if a task may have used it. */
  readonly usedBy?: "nothing" | "standalone" | undefined;
  /** For a task's anonymous volume: the slot and the path in its container. */
  readonly slotMount?: string | undefined;
}

export interface PendingGrowth {
  readonly toBytes: number;
  /** The sizes of the file and of its file system before the growth. */
  readonly fileBytes: number;
  readonly totalBytes: number;
}

/** The durable part of VolumeDisk. */
export interface CopyState {
  readonly state: "active" | "replica" | "retired" | "sealed";
  readonly lineage: string;
  readonly epoch: number;
  /** When a plain volume was installed, by its file system's clock. Mounting it clears this. */
  readonly unusedSinceMs?: number | undefined;
  /** It was retired with writes that the newer copy may lack. */
  readonly diverged?: boolean;
  /** The epoch of the copy that it was retired for. */
  readonly newerEpoch?: number;
  /** For a replica: when its newest complete snapshot was requested. */
  readonly replicatedAtMs?: number;
}

export function copyOf({ copy }: VolumeRecord): CopyState {
  return copy ?? { state: "active", lineage: "", epoch: 0 };
}

/** The subdirectory that containers mount. */
export const DATA = "_data";
/** In a volume's directory: the volume as it was before a renewal (renew.ts). */
export const EARLIER = "earlier";
export const RECORD_FILE = "volume.json";

export function isAnonymous({ labels }: VolumeRecord): boolean {
  return Object.hasOwn(labels, ANONYMOUS_LABEL);
}

export function writeRecord(path: string, record: VolumeRecord): Promise<void> {
  return writeAtomic(join(path, RECORD_FILE), JSON.stringify(record), { sync: true });
}

/**
 * Creates the volume's directory by renaming `temporary`, which must be on the same disk. A volume owned by a container
 * is not synced, because it need not survive a power failure.
 */
export async function createVolumeDir(
  record: VolumeRecord,
  at: { readonly path: string; readonly temporary: string; readonly fill?: (temporary: string) => Promise<void> },
): Promise<void> {
  const { fill, path, temporary } = at;
  const isLasting = record.containerId === "";
  try {
    await mkdir(join(temporary, DATA), { recursive: true, mode: 0o755 });
    await fill?.(temporary);
    if (isLasting) await writeRecord(temporary, record);
    else await writeFile(join(temporary, RECORD_FILE), JSON.stringify(record), { mode: 0o600 });
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { recursive: true, force: true });
    throw error;
  }
  if (isLasting) await syncDirectory(dirname(path));
}

export async function hasDataDir(path: string): Promise<boolean> {
  return (await stat(join(path, DATA)).catch(unlessMissing))?.isDirectory() ?? false;
}

/** Returns "damaged" if volume.json is missing or cannot be parsed. */
export async function readVolume(path: string, file: string = RECORD_FILE): Promise<VolumeRecord | "damaged"> {
  // Releases 0.3.0 and 0.4.0 renamed the key. No migration can find every such record, because a volume's disk may be
  // mounted after the daemon starts.
  const decode = ({ guardedName, ...record }: VolumeRecord & { readonly guardedName?: string }): VolumeRecord =>
    guardedName === undefined ? record : { ...record, name: guardedName };
  try {
    return (await readJsonFile(join(path, file), { decode })) ?? "damaged";
  } catch (error) {
    if (hasErrno(error, "ENOTDIR")) return "damaged";
    throw error;
  }
}
