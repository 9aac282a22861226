// `up --replace`: replaces the cluster's copy of a writable directory or file with the local one.

import type { Replacement } from "./types.ts";
import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import type { BindPlan } from "../../../docker/compose/up/binds.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { followRestore } from "../volume/restore.ts";
import type { LocalPaths } from "./local-paths.ts";
import { fileOfVolume } from "../../../../proto/model/volume/project-volumes.ts";

/** The name of the volume that a path of `--replace` stands for. Throws InvalidArgument. */
export function volumeToReplace(path: string, { volumes }: BindPlan, { inspect }: LocalPaths): string {
  const { kind, real } = inspect(path);
  const [name, found] = [...volumes].find(([, source]) => path !== "" && inspect(source.path).real === real) ?? [];
  if (name === undefined) {
    const choices = [...volumes.values()].map((source) => source.path).join(", ") || "none";
    throw invalid(`cannot replace "${path}": name one of the project's writable directories or files (${choices})`);
  }
  if (found?.isFile && kind !== "file") throw invalid(`cannot replace ${path}: there is no such local file`);
  if (!found?.isFile && kind !== "directory")
    throw invalid(`cannot replace ${path}: there is no such local directory; to empty the volume, create an empty one`);
  return name;
}

/** The stack's mounts of the volume have the seed. */
export function replacementOf(stack: StackSpec, volume: string): Replacement {
  const specs = stack.services.map(({ spec }) => normalizeServiceSpec(spec));
  const seed = specs.flatMap(({ task }) => task.container.mounts).find(({ source }) => source === volume)?.volumeSeed;
  const users = specs.filter((spec) => spec.task.container.mounts.some(({ source }) => source === volume));
  return { volume, seed, path: seed?.files?.path ?? "", services: users.map(({ name }) => name) };
}

export function replacementText({ path, services, volume }: Replacement): WarningText {
  return asWarning(
    "deletion-requested",
    `Replacing ${path} deletes everything in volume ${volume}, and restarts ${services.join(", ")}. A rollback does not undo this.`,
  );
}

/** Resolves when the volume has the new files. Its tasks then start again. */
export async function replaceVolume(
  client: OperationClient,
  { path, seed, volume }: Replacement,
  onProgress: OnProgress,
): Promise<void> {
  // The tasks of this deploy replace a file themselves, on each node that has a copy.
  if (fileOfVolume({ name: volume, stack: seed?.files?.stack ?? "" }) !== undefined) return;
  const control = await client.control();
  const { restore } = await control.replaceVolume({ volume, seed }, { signal: client.signal });
  const pending = asWarning(
    "progress",
    `Replacing ${path} continues. To stop it, run "tsswarm volume restore ${volume} --cancel".`,
  );
  let waiting = "";
  const { error, phase } = await followRestore(client, restore?.id ?? "", (event) => {
    if (event.kind === "detached") reportWarnings(onProgress, [pending]);
    if (event.kind !== "job" || event.waiting === "" || event.waiting === waiting) return;
    ({ waiting } = event);
    reportWarnings(onProgress, [asWarning("progress", `Replacing ${path}: ${waiting}`)]);
  });
  if (phase !== Phase.COMPLETE)
    throw preconditionError(`failed to replace ${path}, so volume ${volume} keeps its data: ${error}`);
  reportWarnings(onProgress, [asWarning("progress", `Replaced the cluster's copy of ${path}`)]);
}
