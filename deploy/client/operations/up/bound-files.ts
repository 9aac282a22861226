// Compares a project's writable files with the cluster's copies, and completes their mounts. A local edit is deployed only
// while no task has changed the file.

import { shellWord } from "../../../../proto/base/shell.ts";
import type { Mount, MountedImage } from "../../../../proto/gen/specs.ts";
import type { BoundFileCopy } from "../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { FILE_LABEL } from "../../../../proto/model/volume/bound-file.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { LocalSource } from "../../../docker/compose/up/binds.ts";
import type { ScannedFiles } from "./scan-files.ts";

/** Leaves out the copies that a `--replace` has given up, which only a node without a task still has. */
export function changedCopies(all: readonly BoundFileCopy[]): readonly BoundFileCopy[] {
  const isReplaced = ({ state, volume }: BoundFileCopy): boolean =>
    all.some((other) => other.volume === volume && (other.state?.replacedAtMs ?? 0) > (state?.replacedAtMs ?? 0));
  return all.filter((copy) => copy.state?.changed === true && !isReplaced(copy));
}

/** Adds an obstacle if both the local file and one of the volume's changed copies differ from what they started as. */
export function checkUnedited(
  {
    changed,
    scanned,
    source,
  }: { readonly source: LocalSource; readonly scanned: ScannedFiles; readonly changed: readonly BoundFileCopy[] },
  { obstacles }: StackScope,
): void {
  const copy = changed.find(({ state }) => state?.content !== scanned.content);
  if (copy === undefined) return;
  const path = shellWord(source.path);
  obstacles.add(
    source.at,
    `${source.path} has changed both here and in volume ${copy.volume} on ${copy.hostname}: to keep the cluster's, add ` +
      `--keep ${path}; to deploy the local one, merge what you need ("tsswarm cp") and run "tsswarm up --replace ${path}"`,
  );
}

interface FileMount {
  readonly path: string;
  readonly seed: MountedImage | undefined;
  readonly spec: NormalizedServiceSpec;
  /** The stack's deployed mounts of the volume. */
  readonly deployed: readonly Mount[];
  readonly copies: readonly BoundFileCopy[];
}

/** A file that holds a single replica's data is not declared per node, so the managers reject a change that splits it. */
export function boundFileMount(mount: Mount, { copies, deployed, path, seed, spec }: FileMount): Mount {
  const hasSeveral = isGlobal(spec) || (peakReplicas(spec) ?? 1) > 1;
  const maySpread = changedCopies(copies).length === 0 || deployed.some(({ volumePerNode }) => volumePerNode === true);
  // Dropping the time of the last replacement would restart the tasks. A new one must be later, whatever this clock says.
  const last = deployed[0]?.volumeSeed?.files?.replacedAtMs;
  const latest = Math.max(last ?? 0, ...copies.map(({ state }) => state?.replacedAtMs ?? 0));
  const now = seed?.files?.replacedAtMs;
  const replacedAtMs = now === undefined ? last : Math.max(now, latest + 1);
  return {
    ...mount,
    volumeLabels: { ...mount.volumeLabels, [FILE_LABEL]: path },
    volumeSeed: seed?.files && { ...seed, files: { ...seed.files, replacedAtMs } },
    ...(hasSeveral && { volumeShared: true }),
    ...(hasSeveral && maySpread && mount.volumeSingleCopy !== true && { volumePerNode: true }),
  };
}
