// Compares a project's writable files with the cluster's copies, and completes their mounts. A local edit is deployed only
// while no task has changed the file.

import { shellWord } from "../../../../proto/base/shell.ts";
import type { Mount, MountedImage } from "../../../../proto/gen/specs.ts";
import type { BoundFileCopy } from "../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { FILE_LABEL } from "../../../../proto/model/volume/bound-file.ts";
import type { LocalSource } from "../../../docker/compose/up/binds.ts";
import type { PackedFiles } from "./pack-files.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { VolumePlan } from "./volume-plan.ts";
import type { Choices } from "./choices.ts";
import type { LocalScope } from "./local-paths.ts";

/** Leaves out the copies that a `--replace` has given up, which only a node without a task still has. */
export function changedCopies(all: readonly BoundFileCopy[]): readonly BoundFileCopy[] {
  const isReplaced = ({ state, volume }: BoundFileCopy): boolean =>
    all.some((other) => other.volume === volume && (other.state?.replacedAtMs ?? 0) > (state?.replacedAtMs ?? 0));
  return all.filter((copy) => copy.state?.changed === true && !isReplaced(copy));
}

interface BoundFile {
  readonly source: LocalSource;
  readonly choices: Choices & { readonly remembered: readonly string[] };
  readonly copies: readonly BoundFileCopy[];
  /** Returns undefined after adding an obstacle. */
  readonly pack: () => Promise<PackedFiles | undefined>;
}

/** Adds an obstacle if both the local file and a copy differ from what they started as, and no side is chosen. */
export async function planBoundFile(
  { choices: { keep, remembered, replace }, copies, pack, source: { at, path } }: BoundFile,
  { local, notes, obstacles }: LocalScope,
): Promise<VolumePlan> {
  const note = (text: string): void =>
    notes.add(at, asWarning("local-edits-not-sent", `the cluster's copy of ${path} is kept, so ${text} not deployed`));
  if (keep.length > 0) note("any local change to it is");
  const packed = keep.length === 0 && local.inspect(path).kind === "file" ? await pack() : undefined;
  if (packed === undefined) return { kept: keep.length > 0 ? keep : remembered, seed: undefined };
  if (replace.length > 0) return { kept: [], seed: { untouched: [], replaced: [path] }, packed };
  const changed = changedCopies(copies);
  const copy = changed.find(({ state }) => state?.content !== packed.content);
  if (copy === undefined) return { kept: changed.length > 0 ? remembered : [], seed: undefined, packed };
  const word = shellWord(path);
  if (remembered.length > 0) note("its local change is");
  else
    obstacles.add(
      at,
      `${path} has changed both here and in volume ${copy.volume} on ${copy.hostname}: to keep the cluster's, add ` +
        `--keep ${word}; to deploy the local one, merge what you need ("tsswarm cp") and run "tsswarm up --replace ${word}"`,
    );
  return { kept: remembered, seed: undefined };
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
  // Dropping the time of the last replacement would restart the tasks.
  const replacedAtMs = mount.filesChange?.atMs ?? deployed[0]?.volumeSeed?.files?.replacedAtMs;
  return {
    ...mount,
    volumeLabels: { ...mount.volumeLabels, [FILE_LABEL]: path },
    volumeSeed: seed?.files && { ...seed, files: { ...seed.files, replacedAtMs } },
    ...(hasSeveral && { volumeShared: true }),
    ...(hasSeveral && maySpread && mount.volumeSingleCopy !== true && { volumePerNode: true }),
  };
}
