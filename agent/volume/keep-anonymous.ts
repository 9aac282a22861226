// Turns a container's anonymous volume into a named one. A mount survives the renaming of its source, so the container
// keeps running.

import { rename } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDirectory } from "../../proto/base/durable.ts";
import { checkVolumeName } from "../../proto/model/volume/volume.ts";
import type { VolumeCatalog } from "./catalog.ts";
import { exists } from "./content.ts";
import { writeRecord } from "./record.ts";
import type { Origin } from "./refill.ts";
import { anonymousVolumeName } from "./request.ts";
import type { VolumeUsers } from "./users.ts";

export interface KeepRequest {
  readonly containerId: string;
  /** The path in the container. */
  readonly target: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Returns the files of the container's image. */
  readonly origin?: (() => Promise<Origin>) | undefined;
}

/**
 * Returns whether it renamed a volume. Call it under the lock of the new name. Repeating it finishes an attempt that a
 * crash interrupted.
 */
export async function keepAnonymous(
  { catalog, nowMs, users }: { readonly catalog: VolumeCatalog; readonly users: VolumeUsers; readonly nowMs: number },
  { containerId, labels, name, target }: KeepRequest,
): Promise<boolean> {
  checkVolumeName(name);
  const old = anonymousVolumeName(containerId, target);
  const path = catalog.path(old);
  // A volume that has the name already holds the slot's data, and is never overwritten.
  if (catalog.get(name) !== undefined || !(await exists(path))) return false;
  const renamed = (names: readonly string[]): readonly string[] => names.map((each) => (each === old ? name : each));
  for (const user of users.of(old))
    await users.put({ ...user, volumes: renamed(user.volumes), written: renamed(user.written ?? user.volumes) });
  const record = { name, labels, options: {}, containerId: "", createdAtMs: nowMs };
  await writeRecord(path, record);
  await rename(path, catalog.path(name));
  await syncDirectory(dirname(path));
  await catalog.reread(old);
  catalog.adopt(record);
  return true;
}
