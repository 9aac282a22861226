// Packs a directory's edits as the seed that its volume is brought up to, and finds the mounts that they do not touch.

import type { Mount } from "../../../../../proto/gen/specs.ts";
import { RETAINED_SEED_BYTES_MAX, seesChange } from "../../../../../proto/model/volume/directory.ts";
import { type Entry, type FileList, selfAndParents } from "../../../../../proto/model/volume/file-list.ts";
import { directoryKey } from "../../../../../proto/model/volume/project-volumes.ts";
import { type Edits, type SeedList, packJson, withEdits } from "../../../../../proto/rpc/sent-files.ts";
import type { ScannedFiles } from "../scan-files.ts";
import type { Directory } from "./directory.ts";
import { type Zones, nameOf, pathOf, zoneOf } from "./zones.ts";

export interface Seed {
  readonly scanned: ScannedFiles;
  /** As in FilesChange. */
  readonly untouched: readonly string[];
  /** The project's paths in which it deletes what the services have written. */
  readonly replaced: readonly string[];
}

interface Sending extends Required<Pick<SeedList, "compared">> {
  readonly scanned: ScannedFiles;
  readonly sent: FileList;
  readonly edits: Edits;
  readonly zones: Zones;
  /** The mounts whose change no task has applied, and which this one supersedes. */
  readonly pending: readonly Mount[];
  /** Some copy lacks more than these edits. */
  readonly isForAll: boolean;
  readonly gaps: Entry["gaps"];
  /** The replaced names that a copy may have although no list does. */
  readonly unlisted: readonly string[];
}

/** Returns undefined if no enabled service would see the edits. */
export async function seedOf(directory: Directory, sending: Sending): Promise<Seed | undefined> {
  const { scope, source, volume } = directory;
  const { compared, edits, gaps, isForAll, pending, scanned, sent, unlisted, zones } = sending;
  const replaced = [...zones.values()].filter(({ rule }) => rule === "replace").map(({ name }) => name);
  const isReplaced = (name: string): boolean => zoneOf(name, zones).rule === "replace";
  const touched = new Set([...edits.map(([name]) => name), ...replaced].flatMap((name) => [...selfAndParents(name)]));
  const subpaths = Object.values(scope.model.services ?? {})
    .flatMap(({ volumes = [] }) => volumes)
    .flatMap((mount) => (mount.source === directoryKey(source.path) ? (mount.volume?.subpath ?? "") : []));
  const untouched = [...new Set(subpaths)].filter(
    (volumeSubpath) =>
      !isForAll &&
      !touched.has(nameOf(volumeSubpath)) &&
      !isReplaced(nameOf(volumeSubpath)) &&
      !pending.some(({ filesChange }) => filesChange !== undefined && seesChange({ volumeSubpath }, filesChange)),
  );
  if (subpaths.every((subpath) => untouched.includes(subpath))) return undefined;
  // A copy per node may lack earlier edits, and a node that joins fills its own from the seed.
  const isSingle = volume.nodeIds.length === 1 && directory.deployed.every((mount) => mount.volumeSingleCopy === true);
  const isPartial = isSingle && scanned.bytes > RETAINED_SEED_BYTES_MAX;
  const list: SeedList = {
    files: [...withEdits(sent, edits)].map(([name, entry]) => [name, name === "/" ? { ...entry, gaps } : entry]),
    replaced: replaced.length === 0 ? [] : [...zones.keys()].map((name) => [name, isReplaced(name)]),
    isPartial,
    compared,
  };
  const includes = (name: string): boolean => !isPartial || touched.has(name) || isReplaced(name);
  return {
    scanned: await scanned.withList(await packJson(list), includes),
    untouched,
    replaced: replaced
      .filter((name) => scanned.files.has(name) || sent.has(name) || unlisted.includes(name))
      .map((name) => pathOf(source, name)),
  };
}
