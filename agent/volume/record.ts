// A volume on the disk: a folder with `_data`, which containers see, and `volume.json`, which says what it is. It appears whole or not
// at all.

import { mkdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncFolder, writeAtomic } from "../../proto/base/durable.ts";

export interface VolumeRecord {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** type, device and o; empty for a plain folder. */
  readonly options: Readonly<Record<string, string>>;
  readonly createdAtMs: number;
  /** The container that it goes with; empty: none. */
  readonly containerId: string;
}

/** What containers see. */
export const DATA = "_data";
const FILE = "volume.json";

/** Makes the volume's folder by way of `temporary`, on the same disk. What goes with a container need not outlast a power cut. */
export async function makeVolume(
  record: VolumeRecord,
  at: { readonly path: string; readonly temporary: string },
): Promise<void> {
  const { path, temporary } = at;
  const bytes = Buffer.from(JSON.stringify(record));
  const file = join(temporary, FILE);
  const isLasting = record.containerId === "";
  try {
    await mkdir(join(temporary, DATA), { recursive: true, mode: 0o755 });
    if (isLasting) await writeAtomic(file, bytes, { sync: true });
    else await writeFile(file, bytes, { mode: 0o600 });
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { recursive: true, force: true });
    throw error;
  }
  if (isLasting) await syncFolder(dirname(path));
}

export async function hasDataFolder(path: string): Promise<boolean> {
  try {
    return (await stat(join(path, DATA))).isDirectory();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

/** "damaged" when its file is missing or cannot be read as what it should be. */
export async function readVolume(path: string): Promise<VolumeRecord | "damaged"> {
  try {
    return JSON.parse(await readFile(join(path, FILE), "utf8")) as VolumeRecord;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof SyntaxError || code === "ENOENT" || code === "ENOTDIR") return "damaged";
    throw error;
  }
}
