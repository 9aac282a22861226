// Plans a project's relative binds against the cluster's volumes, and scans what has to be sent.

import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { isWithin } from "../../../../proto/base/path.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { directoryKey, directoryOfVolume, fileOfVolume } from "../../../../proto/model/volume/project-volumes.ts";
import { hasPlainStorage } from "../../../../proto/model/volume/sized.ts";
import { own } from "../../../docker/compose/location.ts";
import { type StackScope, fullName } from "../../../docker/compose/stack/scope.ts";
import { type BindPlan, type LocalSource, planBinds, relativeBinds } from "../../../docker/compose/up/binds.ts";
import type { OperationClient } from "../../operation.ts";
import { directoryVolumes } from "../../queries/directory-volumes.ts";
import { checkDirectoryUnedited, noteKeptDirectory } from "./local-changes.ts";
import type { LocalPaths } from "./local-paths.ts";
import { type Choices, chosenVolumes } from "./replace.ts";
import type { ScannedFiles } from "./scan-files.ts";
import { withSidecars } from "../../../docker/compose/up/sidecars.ts";
import type { BoundFileCopy } from "../../../../proto/gen/volumes.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { isSingleCopy } from "../../../../proto/model/volume/storage.ts";
import { changedCopies, checkUnedited } from "./bound-files.ts";

export interface ScannedBinds extends BindPlan {
  readonly local: LocalPaths;
  /** The sources to upload. */
  readonly scans: ReadonlyMap<LocalSource, ScannedFiles>;
  /** The names of the existing volumes that get the local files again. */
  readonly replaced: readonly string[];
  readonly fileCopies: readonly BoundFileCopy[];
}

type Scope = StackScope & { readonly local: LocalPaths };

/** Returns undefined if the project has no relative binds. */
export async function scanBinds(
  client: OperationClient,
  scope: Scope,
  { deployed, ...choices }: Choices & { readonly deployed: readonly NormalizedService[] },
): Promise<ScannedBinds | undefined> {
  const { local, model, stack } = scope;
  if (relativeBinds(model.services).length + choices.replace.length === 0) return undefined;
  const { files, volumes } = await directoryVolumes(client, stack);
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
  const { keep: kept, replace: requested } = chosenVolumes(choices, plan, scope);
  const planned = { ...scope, model: plan.model };
  const names = new Set([...stored.map(({ name }) => name), ...files.map(({ volume }) => volume)]);
  const replaced = [...names].filter((name) => requested.includes(name));
  const replacedPaths = replaced.flatMap((name) => plan.volumes.get(name)?.path ?? []);
  const needed = [...plan.files.values()];
  for (const [name, source] of plan.volumes) {
    if (source.isFile) {
      const isKept = kept.includes(name) && storedFiles.includes(source.path);
      if (local.inspect(source.path).kind === "file" && !isKept) needed.push(source);
      if (!storedFiles.includes(source.path))
        scope.notes.add(
          source.at,
          asWarning(
            "data-in-volume",
            `${source.path} is stored in volume ${name}, which ties a single replica to its node: if the service only reads it, add :ro`,
          ),
        );
      continue;
    }
    const volume = stored.find((each) => each.name === name);
    if (replaced.includes(name)) needed.push(source);
    else if (volume !== undefined && kept.includes(name)) noteKeptDirectory({ source, volume, mounts }, planned);
    else if (volume !== undefined) await checkDirectoryUnedited({ source, volume, mounts }, planned);
    else if (announceVolume(source, name, scope)) needed.push(source);
    if (volume !== undefined && !replaced.includes(name) && replacedPaths.some((path) => isWithin(source.path, path)))
      scope.notes.add(
        source.at,
        asWarning("data-in-volume", `${source.path} is a separate volume, so it needs its own --replace`),
      );
    // A new volume gets the local files anyway.
    const isNew = needed.includes(source) && !mounted.includes(source.path);
    if (volume === undefined && requested.includes(name) && !isNew)
      scope.obstacles.add(
        source.at,
        `cannot replace ${source.path}: no node has a local volume that up created for it`,
      );
  }
  for (const { name, path } of stored.filter((each) => !plan.volumes.has(each.name)))
    scope.notes.add(
      undefined,
      asWarning("data-in-volume", `volume ${name} keeps the data of ${path}, which no enabled service binds`),
    );
  const scans = await scanAll(needed, scope);
  for (const [name, source] of plan.volumes) {
    const scanned = replaced.includes(name) ? undefined : scans.get(source);
    if (scanned) checkUnedited({ source, scanned, changed: changed.filter(({ volume }) => volume === name) }, scope);
  }
  return { ...plan, local, replaced, scans, fileCopies: files };
}

/** Also scans the directories that have a copy per node, because any node may still have to create its own. */
export async function withPerNodeSeeds(
  binds: ScannedBinds,
  { services }: StackSpec,
  scope: StackScope,
): Promise<ScannedBinds> {
  const { local, scans, volumes } = binds;
  const sources = services
    .map(({ spec }) => normalizeServiceSpec(spec))
    .flatMap((spec) =>
      spec.task.container.mounts.filter((mount) => hasPlainStorage(mount) && !isSingleCopy(spec, mount)),
    )
    .flatMap(({ source }) => volumes.get(source) ?? [])
    .filter((source) => !scans.has(source) && local.inspect(source.path).kind === "directory");
  return { ...binds, scans: new Map([...scans, ...(await scanAll([...new Set(sources)], { ...scope, local }))]) };
}

/** Returns whether the new volume needs a seed. */
function announceVolume({ at, mountPoints, path }: LocalSource, name: string, { local, model, notes }: Scope): boolean {
  const { driver = "", driver_opts = {}, external = false } = own(model.volumes, directoryKey(path)) ?? {};
  const isPlain =
    !external &&
    hasPlainStorage({ ...Mount.create(), type: Mount_Type.VOLUME, volumeDriver: driver, volumeOptions: driver_opts });
  const exists = local.inspect(path).kind !== "missing";
  const start = exists ? "is filled once from the local directory" : "starts empty";
  notes.add(
    at,
    asWarning(
      "data-in-volume",
      `${path} is stored in volume ${name}, which ${isPlain ? start : "gets no local files"}`,
    ),
  );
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
