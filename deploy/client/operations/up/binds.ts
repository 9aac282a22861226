// Plans a project's relative binds against the cluster's volumes, and scans what has to be sent.

import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import type { BoundFileCopy } from "../../../../proto/gen/volumes.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { directoryKey, directoryOfVolume, fileOfVolume } from "../../../../proto/model/volume/project-volumes.ts";
import { hasPlainStorage } from "../../../../proto/model/volume/sized.ts";
import { isSingleCopy } from "../../../../proto/model/volume/storage.ts";
import { own } from "../../../docker/compose/location.ts";
import { type StackScope, fullName } from "../../../docker/compose/stack/scope.ts";
import { type BindPlan, type LocalSource, planBinds, relativeBinds } from "../../../docker/compose/up/binds.ts";
import { withSidecars } from "../../../docker/compose/up/sidecars.ts";
import type { OperationClient } from "../../operation.ts";
import { directoryVolumes } from "../../queries/directory-volumes.ts";
import { changedCopies, planBoundFile } from "./bound-files.ts";
import { type Choices, choicesByVolume } from "./choices.ts";
import { type DirectoryPlan, planDirectory } from "./edits/plan.ts";
import type { LocalPaths } from "./local-paths.ts";
import type { ScannedFiles } from "./scan-files.ts";

export interface ScannedBinds extends BindPlan {
  readonly local: LocalPaths;
  /** The sources to upload. */
  readonly scans: ReadonlyMap<LocalSource, ScannedFiles>;
  /** By the name of the volume, for those that exist. */
  readonly changes: ReadonlyMap<string, VolumeChange>;
  /** As in FilesChange. */
  readonly changeAtMs: number;
  readonly fileCopies: readonly BoundFileCopy[];
}

export interface VolumeChange {
  /** Undefined if nothing is kept, and nothing was. */
  readonly kept: readonly string[] | undefined;
  readonly seed: Omit<NonNullable<DirectoryPlan["seed"]>, "scanned"> | undefined;
}

type Scope = StackScope & { readonly local: LocalPaths };

/** Returns undefined if the project has no relative binds. */
export async function scanBinds(
  client: OperationClient,
  scope: Scope,
  { deployed, ...flags }: Choices & { readonly deployed: readonly NormalizedService[] },
): Promise<ScannedBinds | undefined> {
  const { local, model, stack } = scope;
  if (relativeBinds(model.services).length + flags.replace.length === 0) return undefined;
  const { files, kept, nextChangeMs, volumes } = await directoryVolumes(client, stack);
  const changed = changedCopies(files);
  const stored = volumes.filter(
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
  const existing = [...new Set([...stored.map(({ path }) => path), ...mounted])];
  const plan = planBinds(
    { ...scope, model: withSidecars(scope) },
    { inspect, existing, changedFiles: changed.flatMap(({ volume }) => fileOf(volume)) },
  );
  const choicesFor = choicesByVolume(flags, plan, scope);
  const scans = new Map(await scanAll([...plan.files.values()], scope));
  const changes = new Map<string, VolumeChange>();
  for (const [name, source] of plan.volumes) {
    const choices = { ...choicesFor(name), remembered: kept[name]?.subpaths ?? [] };
    const volume = stored.find((each) => each.name === name);
    const isNewFile = source.isFile === true && !storedFiles.includes(source.path);
    let planned: (DirectoryPlan & { readonly scanned?: ScannedFiles | undefined }) | undefined;
    if (volume !== undefined) {
      const own = mounts.filter((mount) => mount.source === name);
      const directory = { client, scope: { ...scope, model: plan.model }, source, volume, deployed: own };
      planned = await planDirectory(directory, choices);
    } else if (source.isFile === true && !isNewFile) {
      const scan = async (): Promise<ScannedFiles | undefined> => (await scanAll([source], scope)).get(source);
      planned = await planBoundFile(
        { source, choices, scan, copies: files.filter((copy) => copy.volume === name) },
        scope,
      );
    } else if (announceVolume(source, name, scope)) {
      for (const [, scanned] of await scanAll([source], scope)) scans.set(source, scanned);
      if (choices.replace.length > 0 && mounted.includes(source.path)) cannotReplace(source, scope);
    } else if (choices.replace.length > 0) cannotReplace(source, scope);
    if (planned === undefined) continue;
    const scanned = planned.seed?.scanned ?? planned.scanned;
    if (scanned !== undefined) scans.set(source, scanned);
    const isRemembered = planned.kept.length + choices.remembered.length > 0;
    changes.set(name, { kept: isRemembered ? planned.kept : undefined, seed: planned.seed });
  }
  for (const { name, path } of stored.filter((each) => !plan.volumes.has(each.name)))
    scope.notes.add(
      undefined,
      asWarning("data-in-volume", `volume ${name} keeps the data of ${path}, which no enabled service binds`),
    );
  const replacedAt = files.map(({ state }) => (state?.replacedAtMs ?? 0) + 1);
  return { ...plan, local, changes, changeAtMs: Math.max(nextChangeMs, ...replacedAt), scans, fileCopies: files };
}

/** Also scans the directories that have a copy per node and no seed, because any node may have to create its own. */
export async function withPerNodeSeeds(
  binds: ScannedBinds,
  { services }: StackSpec,
  { deployed, ...scope }: StackScope & { readonly deployed: readonly NormalizedService[] },
): Promise<ScannedBinds> {
  const { local, scans, volumes } = binds;
  const hasSeed = (name: string, { source }: Mount): boolean =>
    deployed
      .find(({ spec }) => spec.name === name)
      ?.spec.task.container.mounts.some(
        (mount) => mount.source === source && mount.volumeSeed !== undefined && mount.volumeSingleCopy !== true,
      ) === true;
  const sources = services
    .map(({ spec }) => normalizeServiceSpec(spec))
    .flatMap((spec) =>
      spec.task.container.mounts.filter(
        (mount) => hasPlainStorage(mount) && !isSingleCopy(spec, mount) && !hasSeed(spec.name, mount),
      ),
    )
    .flatMap(({ source }) => volumes.get(source) ?? [])
    .filter((source) => !scans.has(source) && local.inspect(source.path).kind === "directory");
  return { ...binds, scans: new Map([...scans, ...(await scanAll([...new Set(sources)], { ...scope, local }))]) };
}

function cannotReplace({ at, path }: LocalSource, { obstacles }: Scope): void {
  obstacles.add(at, `cannot replace ${path}: no node has a local volume that up created for it`);
}

/** Returns whether the new volume needs a seed. */
function announceVolume(
  { at, isFile, mountPoints, path }: LocalSource,
  name: string,
  { local, model, notes }: Scope,
): boolean {
  const { driver = "", driver_opts = {}, external = false } = own(model.volumes, directoryKey(path)) ?? {};
  const isPlain =
    !external &&
    hasPlainStorage({ ...Mount.create(), type: Mount_Type.VOLUME, volumeDriver: driver, volumeOptions: driver_opts });
  const exists = local.inspect(path).kind !== "missing";
  const start = isPlain ? (exists ? "starts with the local files" : "starts empty") : "gets no local files";
  const effect = isFile === true ? "ties a single replica to its node: if the service only reads it, add :ro" : start;
  notes.add(at, asWarning("data-in-volume", `${path} is stored in volume ${name}, which ${effect}`));
  return isPlain && (exists || mountPoints.length > 0);
}

async function scanAll(sources: readonly LocalSource[], { local, obstacles }: Scope): Promise<ScannedBinds["scans"]> {
  const scans = new Map<LocalSource, ScannedFiles>();
  for (const source of sources)
    try {
      scans.set(source, await local.scan(source));
    } catch (error) {
      if (!isSwarmError(error) || isSwarmError(error, "Cancelled")) throw error;
      obstacles.add(source.at, errorText(error));
    }
  return scans;
}
