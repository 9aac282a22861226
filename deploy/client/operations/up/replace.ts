// `up --replace`: replaces the cluster's copy of a writable directory or file with the local one. `--keep` is its opposite.

import type { Replacement } from "./types.ts";
import { invalid, isSwarmError, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import { shellWord } from "../../../../proto/base/shell.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { Model } from "../../../docker/compose/types.ts";
import type { BindPlan } from "../../../docker/compose/up/binds.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { followRestore } from "../volume/restore.ts";
import type { LocalPaths } from "./local-paths.ts";
import { directoryKey, fileOfVolume } from "../../../../proto/model/volume/project-volumes.ts";

export interface Choices {
  readonly keep: readonly string[];
  readonly replace: readonly string[];
}

/** The names of the volumes that `--keep` and `--replace` stand for. A path that stands for none is an obstacle. */
export function chosenVolumes(
  { keep, replace }: Choices,
  plan: BindPlan,
  { local, obstacles }: Pick<StackScope, "obstacles"> & { readonly local: LocalPaths },
): Choices {
  const isSame = (path: string) => (other: string) => local.inspect(other).real === local.inspect(path).real;
  const roots = [...plan.volumes.values()].map(({ path }) => path).filter((path) => replace.some(isSame(path)));
  const inner = roots.flatMap((root) => writtenInside(root, plan.model).map((path) => ({ root, path })));
  // Whoever replaces the code in "." does not expect to lose the database in "./data/db".
  for (const { path, root } of inner.filter((each) => !replace.some(isSame(each.path))))
    obstacles.add(
      undefined,
      `replacing ${root} would also delete what the services have written to ${path}, which is in the same volume: ` +
        `send single files with "tsswarm cp" and add --keep ${shellWord(root)} instead, or to delete it, add --replace ${shellWord(path)}`,
    );
  const whole = replace.filter((path) => !inner.some((each) => isSame(path)(each.path)));
  const replaced = whole.flatMap((path) => obstacles.attempt(() => volumeToReplace(path, plan, local)) ?? []);
  for (const path of keep.filter((each) => replace.some(isSame(each))))
    obstacles.add(undefined, `--keep and --replace both name ${path}: choose one`);
  const kept = keep.flatMap((path) => obstacles.attempt(() => volumeAt({ verb: "keep", path }, plan, local)) ?? []);
  return { keep: kept, replace: replaced };
}

/** The paths of the writable binds that are parts of a directory's volume. The model has volume mounts for its binds. */
export function writtenInside(root: string, model: Model): readonly string[] {
  const paths = Object.values(model.services ?? {})
    .flatMap(({ volumes = [] }) => volumes)
    .filter((mount) => mount.source === directoryKey(root) && mount.read_only !== true)
    .flatMap(({ volume }) => (volume?.subpath ? `${root}/${volume.subpath}` : []));
  return [...new Set(paths)];
}

function volumeAt(
  { path, verb }: { readonly path: string; readonly verb: keyof Choices },
  { volumes }: BindPlan,
  { inspect }: LocalPaths,
): string {
  const [name] = [...volumes].find(([, each]) => path !== "" && inspect(each.path).real === inspect(path).real) ?? [];
  if (name !== undefined) return name;
  const choices = [...volumes.values()].map((source) => source.path).join(", ") || "none";
  throw invalid(`cannot ${verb} "${path}": name one of the project's writable directories or files (${choices})`);
}

function volumeToReplace(path: string, plan: BindPlan, local: LocalPaths): string {
  const name = volumeAt({ verb: "replace", path }, plan, local);
  const { kind } = local.inspect(path);
  const isFile = plan.volumes.get(name)?.isFile === true;
  if (isFile && kind !== "file") throw invalid(`cannot replace ${path}: there is no such local file`);
  if (!isFile && kind !== "directory")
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

/**
 * Replaces the volumes, and then calls `send` for the deploy, whose services may not start with the old files. The
 * managers store the two as separate operations, so a failure in between leaves the old services on the new files. It
 * is then reported together with the way to finish.
 */
export async function replaceAndSend<T>(
  client: OperationClient,
  { replacements, send }: { readonly replacements: readonly Replacement[]; readonly send: () => Promise<T> },
  onProgress: OnProgress,
): Promise<T> {
  const control = await client.control();
  const changed = new Set<string>();
  try {
    for (const replacement of replacements) {
      const { path, seed, volume } = replacement;
      // The tasks of this deploy replace a file themselves, on each node that has a copy.
      if (fileOfVolume({ name: volume, stack: seed?.files?.stack ?? "" }) !== undefined) continue;
      const { restore } = await control.replaceVolume({ volume, seed }, { signal: client.signal });
      changed.add(path);
      const { error, phase } = await followReplacement(client, { ...replacement, id: restore?.id ?? "" }, onProgress);
      if (phase !== Phase.COMPLETE) {
        changed.delete(path);
        throw preconditionError(`failed to replace ${path}, so volume ${volume} keeps its data: ${error}`);
      }
      reportWarnings(onProgress, [asWarning("progress", `Replaced the cluster's copy of ${path}`)]);
    }
    return await send();
  } catch (error) {
    if (changed.size === 0) throw error;
    const advice = unfinishedText([...changed]);
    if (!client.signal.aborted && isSwarmError(error)) throw rewrap(error, `${error.message}\n${advice}`);
    // Callers replace the error of an abort with their own, so the advice would be lost in it.
    reportWarnings(onProgress, [asWarning("progress", advice)]);
    throw error;
  }
}

function unfinishedText(paths: readonly string[]): string {
  const flags = paths.map((path) => `--replace ${shellWord(path)}`).join(" ");
  return (
    `The deploy has not followed the replacement of ${paths.join(", ")}, so the previous services run on the new files. ` +
    `To finish, run "tsswarm up" again without ${flags}.`
  );
}

/** Resolves when the replacement has ended. The volume's tasks then start again. */
function followReplacement(
  client: OperationClient,
  { id, path, volume }: Replacement & { readonly id: string },
  onProgress: OnProgress,
): Promise<VolumeRestore> {
  const pending = asWarning(
    "progress",
    `Replacing ${path} continues. To stop it, run "tsswarm volume restore ${volume} --cancel".`,
  );
  let waiting = "";
  return followRestore(client, id, (event) => {
    if (event.kind === "detached") reportWarnings(onProgress, [pending]);
    if (event.kind !== "job" || event.waiting === "" || event.waiting === waiting) return;
    ({ waiting } = event);
    reportWarnings(onProgress, [asWarning("progress", `Replacing ${path}: ${waiting}`)]);
  });
}
