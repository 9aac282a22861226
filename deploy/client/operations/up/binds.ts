// Plans a project's relative binds against what the cluster has for them.

import { asWarning } from "../../../../proto/base/warning.ts";
import type { BoundFileCopy } from "../../../../proto/gen/volumes.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { directoryKey, directoryOfVolume, fileOfVolume } from "../../../../proto/model/volume/project-volumes.ts";
import { own } from "../../../docker/compose/location.ts";
import { fullName } from "../../../docker/compose/stack/scope.ts";
import { type BindPlan, type LocalSource, planBinds, relativeBinds } from "../../../docker/compose/up/binds.ts";
import { withSidecars } from "../../../docker/compose/up/sidecars.ts";
import type { OperationClient } from "../../operation.ts";
import { directoryVolumes } from "../../queries/directory-volumes.ts";
import { changedCopies } from "./bound-files.ts";
import { type Choices, choicesByVolume } from "./choices.ts";
import { type LocalPaths, type LocalScope, packAll } from "./local-paths.ts";
import type { PackedFiles } from "./pack-files.ts";
import { planVolume } from "./plan-volume.ts";
import type { VolumePlan } from "./volume-plan.ts";

export interface ScannedBinds extends BindPlan {
  readonly local: LocalPaths;
  readonly uploads: ReadonlyMap<LocalSource, PackedFiles>;
  /** By the name of the volume, for those that exist. */
  readonly changes: ReadonlyMap<string, VolumeChange>;
  /** As in FilesChange. */
  readonly changeAtMs: number;
  readonly fileCopies: readonly BoundFileCopy[];
}

export interface VolumeChange {
  /** Undefined if nothing is kept, and nothing was. */
  readonly kept: readonly string[] | undefined;
  readonly seed: VolumePlan["seed"];
}

/** Returns undefined if the project has no relative binds. */
export async function scanBinds(
  client: OperationClient,
  scope: LocalScope,
  { deployed, ...flags }: Choices & { readonly deployed: readonly NormalizedService[] },
): Promise<ScannedBinds | undefined> {
  const { local, model, stack } = scope;
  if (relativeBinds(model.services).length + flags.replace.length === 0) return undefined;
  const { files, kept, nextChangeMs, volumes } = await directoryVolumes(client, stack);
  const changed = changedCopies(files);
  const directories = volumes.filter(
    ({ name, path }) => name === fullName(scope, directoryKey(path), own(model.volumes, directoryKey(path))),
  );
  // A node may be about to create the volume of a deployed service.
  const mounts = deployed.flatMap(({ spec }) => spec.task.container.mounts);
  const mounted = mounts.flatMap(({ source: name }) => directoryOfVolume({ name, stack }) ?? []);
  const fileOf = (name: string): readonly string[] => [fileOfVolume({ name, stack }) ?? []].flat();
  const storedFiles = [...files.map(({ volume }) => volume), ...mounts.map(({ source }) => source)].flatMap(fileOf);
  // A checkout often lacks a file that only holds data, and a directory must not take its place.
  const inspect: LocalPaths["inspect"] = (path) => {
    const entry = local.inspect(path);
    return entry.kind === "missing" && storedFiles.includes(path) ? { ...entry, kind: "file" } : entry;
  };
  const existing = [...new Set([...directories.map(({ path }) => path), ...mounted])];
  const plan = planBinds(
    { ...scope, model: withSidecars(scope) },
    { inspect, existing, changedFiles: changed.flatMap(({ volume }) => fileOf(volume)) },
  );
  const choicesFor = choicesByVolume(flags, plan, scope);
  const uploads = new Map(await packAll([...plan.files.values()], scope));
  const changes = new Map<string, VolumeChange>();
  const stored = { directories, mounts, fileCopies: files, filePaths: storedFiles, mountedDirectories: mounted };
  for (const [name, source] of plan.volumes) {
    const choices = { ...choicesFor(name), remembered: kept[name]?.subpaths ?? [] };
    const { packed, ...planned } = await planVolume(
      client,
      { name, source, choices, stored, model: plan.model },
      scope,
    );
    if (packed !== undefined) uploads.set(source, packed);
    if (planned.kept === undefined) continue;
    const isRemembered = planned.kept.length + choices.remembered.length > 0;
    changes.set(name, { kept: isRemembered ? planned.kept : undefined, seed: planned.seed });
  }
  for (const { name, path } of directories.filter((each) => !plan.volumes.has(each.name)))
    scope.notes.add(
      undefined,
      asWarning("data-in-volume", `volume ${name} keeps the data of ${path}, which no enabled service binds`),
    );
  const replacedAt = files.map(({ state }) => (state?.replacedAtMs ?? 0) + 1);
  return { ...plan, local, changes, changeAtMs: Math.max(nextChangeMs, ...replacedAt), uploads, fileCopies: files };
}
