// The volumes of a standalone container. Anonymous volumes are named at creation and then treated like any other. Only
// an explicit removal deletes them, never the cleanup.

import { posix } from "node:path";
import { invalid, unlessCode } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import type { EngineDeps } from "../deps.ts";
import type { Stored } from "./records.ts";

/** Adds the mounts of other containers ("name[:ro|rw]") whose targets the container does not mount itself. */
export function withMountsFrom(
  { directory }: EngineDeps,
  own: readonly Mount[],
  others: readonly string[],
): readonly Mount[] {
  const taken = new Map<string, Mount>();
  for (const other of others) {
    const [ref = "", mode = "rw"] = other.split(/:(.*)/s);
    const words = mode.split(",");
    if (!words.every((word) => ["ro", "rw", "z", "Z"].includes(word))) throw invalid(`invalid mode: ${mode}`);
    for (const { mount } of directory.find(ref).view().mounts) {
      const readOnly = mount.readOnly || words.includes("ro");
      if (mount.type !== Mount_Type.TMPFS)
        taken.set(posix.resolve("/", mount.target), { ...mount, readOnly, volumeNoCopy: true });
    }
  }
  for (const { target } of own) taken.delete(posix.resolve("/", target));
  return [...taken.values(), ...own];
}

/** Marks the volumes as in use until `releaseVolumes`. */
export function retainVolumes(
  { volumes }: EngineDeps,
  stored: Stored,
  { hasEnded }: { readonly hasEnded: boolean },
): void {
  const names = volumeMounts(stored).map(({ source }) => source);
  const written = volumeMounts(stored).flatMap(({ readOnly, source }) => (readOnly ? [] : source));
  if (names.length > 0) volumes.keep({ containerId: stored.id, task: stored.id, volumes: names, written, hasEnded });
}

/** With `remove`, anonymous volumes are deleted unless another container uses them. */
export async function releaseVolumes(
  { signal, volumes }: EngineDeps,
  stored: Stored,
  { remove }: { readonly remove: boolean },
): Promise<void> {
  await volumes.forget(stored.id, signal);
  if (!remove) return;
  for (const { source } of volumeMounts(stored).filter(({ volumeLabels }) => ANONYMOUS_LABEL in volumeLabels))
    await volumes.remove(source, signal).catch(unlessCode("NotFound", "FailedPrecondition"));
}

function volumeMounts({ config }: Stored): readonly Mount[] {
  return config.container.mounts.filter(({ type }) => type === Mount_Type.VOLUME);
}
