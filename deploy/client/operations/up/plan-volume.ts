// Decides what a deploy sends to the volume of one writable bind: a seed if it is new, and otherwise the local edits.

import { defined } from "../../../../proto/base/assert.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { BoundFileCopy, DirectoryVolume } from "../../../../proto/gen/volumes.ts";
import { directoryKey } from "../../../../proto/model/volume/project-volumes.ts";
import { hasPlainStorage } from "../../../../proto/model/volume/sized.ts";
import { own } from "../../../docker/compose/location.ts";
import type { BindPlan, LocalSource } from "../../../docker/compose/up/binds.ts";
import type { OperationClient } from "../../operation.ts";
import { planBoundFile } from "./bound-files.ts";
import type { Choices } from "./choices.ts";
import { planDirectory } from "./edits/plan.ts";
import { type LocalScope, packAll } from "./local-paths.ts";
import type { PackedFiles } from "./pack-files.ts";
import type { VolumePlan } from "./volume-plan.ts";
import { driverOptionsOf } from "../../../docker/compose/stack/failover.ts";

/** What the cluster has for a stack's binds. */
export interface StoredBinds {
  readonly directories: readonly DirectoryVolume[];
  readonly fileCopies: readonly BoundFileCopy[];
  /** Of the deployed services. */
  readonly mounts: readonly Mount[];
  /** The project's directories whose volume those mount. */
  readonly mountedDirectories: readonly string[];
  /** The project's files that have a volume or a mount of one. */
  readonly filePaths: readonly string[];
}

interface BoundVolume {
  readonly name: string;
  readonly source: LocalSource;
  readonly choices: Choices & { readonly remembered: readonly string[] };
  readonly stored: StoredBinds;
  readonly model: BindPlan["model"];
}

export async function planVolume(
  client: OperationClient,
  { choices, model, name, source, stored }: BoundVolume,
  scope: LocalScope,
): Promise<VolumePlan> {
  const volume = stored.directories.find((each) => each.name === name);
  if (volume !== undefined) {
    const deployed = stored.mounts.filter((mount) => mount.source === name);
    const { kept, seed } = await planDirectory(
      { client, scope: { ...scope, model }, source, volume, deployed },
      choices,
    );
    return { kept, seed, packed: seed && defined(seed.scanned.packed, "the archive of the edits") };
  }
  const pack = async (): Promise<PackedFiles | undefined> => (await packAll([source], scope)).get(source);
  if (source.isFile === true && stored.filePaths.includes(source.path)) {
    const copies = stored.fileCopies.filter((copy) => copy.volume === name);
    return planBoundFile({ source, choices, pack, copies }, scope);
  }
  const needsSeed = announceVolume(source, name, scope);
  const packed = needsSeed ? await pack() : undefined;
  if (choices.replace.length > 0 && (!needsSeed || stored.mountedDirectories.includes(source.path)))
    cannotReplace(source, scope);
  return { kept: undefined, seed: undefined, packed };
}

function cannotReplace({ at, path }: LocalSource, { obstacles }: LocalScope): void {
  obstacles.add(at, `cannot replace ${path}: no node has a local volume that up created for it`);
}

/** Returns whether the new volume needs a seed. */
function announceVolume(
  { at, isFile, mountPoints, path }: LocalSource,
  name: string,
  { local, model, notes, stack }: LocalScope,
): boolean {
  const declared = own(model.volumes, directoryKey(path)) ?? {};
  const { driver = "", external = false } = declared;
  const volumeOptions = driverOptionsOf(declared, { model, stack });
  const isPlain =
    !external && hasPlainStorage({ ...Mount.create(), type: Mount_Type.VOLUME, volumeDriver: driver, volumeOptions });
  const exists = local.inspect(path).kind !== "missing";
  const start = isPlain ? (exists ? "starts with the local files" : "starts empty") : "gets no local files";
  const effect = isFile === true ? "ties a single replica to its node: if the service only reads it, add :ro" : start;
  notes.add(at, asWarning("data-in-volume", `${path} is stored in volume ${name}, which ${effect}`));
  return isPlain && (exists || mountPoints.length > 0);
}
