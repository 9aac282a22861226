// Plans a project's relative binds against the cluster's volumes, and scans what has to be sent.

import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { isWithin } from "../../../../proto/base/path.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { directoryKey, directoryOfVolume } from "../../../../proto/model/volume/project-volumes.ts";
import { hasPlainStorage } from "../../../../proto/model/volume/sized.ts";
import { own } from "../../../docker/compose/location.ts";
import { type StackScope, fullName } from "../../../docker/compose/stack/scope.ts";
import { type BindPlan, type LocalSource, planBinds, relativeBinds } from "../../../docker/compose/up/binds.ts";
import type { OperationClient } from "../../operation.ts";
import { directoryVolumes } from "../../queries/directory-volumes.ts";
import { noteLocalChanges } from "./local-changes.ts";
import type { LocalPaths } from "./local-paths.ts";
import { volumeToReplace } from "./replace.ts";
import type { ScannedFiles } from "./scan-files.ts";
import { withSidecars } from "../../../docker/compose/up/sidecars.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";

export interface ScannedBinds extends BindPlan {
  readonly local: LocalPaths;
  /** The sources to upload. */
  readonly scans: ReadonlyMap<LocalSource, ScannedFiles>;
  /** The names of the existing volumes that get the local files again. */
  readonly replaced: readonly string[];
}

type Scope = StackScope & { readonly local: LocalPaths };

/** Returns undefined if the project has no relative binds. */
export async function scanBinds(
  client: OperationClient,
  scope: Scope,
  { deployed, replace }: { readonly deployed: readonly NormalizedService[]; readonly replace: readonly string[] },
): Promise<ScannedBinds | undefined> {
  const { local, model, stack } = scope;
  if (relativeBinds(model.services).length + replace.length === 0) return undefined;
  const stored = (await directoryVolumes(client, stack)).filter(
    ({ name, path }) => name === fullName(scope, directoryKey(path), own(model.volumes, directoryKey(path))),
  );
  // A node may be about to create the volume of a deployed service.
  const mounts = deployed.flatMap(({ spec }) => spec.task.container.mounts);
  const mounted = mounts.flatMap(({ source: name }) => directoryOfVolume({ name, stack }) ?? []);
  const plan = planBinds(
    { ...scope, model: withSidecars(scope) },
    { ...local, existing: [...new Set([...stored.map(({ path }) => path), ...mounted])] },
  );
  const requested = replace.map((path) => scope.obstacles.attempt(() => volumeToReplace(path, plan, local)));
  const replaced = stored.map(({ name }) => name).filter((name) => requested.includes(name));
  const replacedPaths = replaced.flatMap((name) => plan.volumes.get(name)?.path ?? []);
  const needed = [...plan.files.values()];
  for (const [name, source] of plan.volumes) {
    const volume = stored.find((each) => each.name === name);
    if (replaced.includes(name)) needed.push(source);
    else if (volume !== undefined) await noteLocalChanges({ source, volume, mounts }, { ...scope, model: plan.model });
    else if (announceVolume(source, name, scope)) needed.push(source);
    if (volume !== undefined && !replaced.includes(name) && replacedPaths.some((path) => isWithin(source.path, path)))
      scope.notes.add(source.at, `${source.path} is a separate volume, so it needs its own --replace`);
    // A new volume gets the local files anyway.
    const isNew = needed.includes(source) && !mounted.includes(source.path);
    if (volume === undefined && requested.includes(name) && !isNew)
      scope.obstacles.add(
        source.at,
        `cannot replace ${source.path}: no node has a local volume that up created for it`,
      );
  }
  for (const { name, path } of stored.filter((each) => !plan.volumes.has(each.name)))
    scope.notes.add(undefined, `volume ${name} keeps the data of ${path}, which no enabled service binds`);
  return { ...plan, local, replaced, scans: await scanAll(needed, scope) };
}

/** Returns whether the new volume needs a seed. */
function announceVolume({ at, mountPoints, path }: LocalSource, name: string, { local, model, notes }: Scope): boolean {
  const { driver = "", driver_opts = {}, external = false } = own(model.volumes, directoryKey(path)) ?? {};
  const isPlain =
    !external &&
    hasPlainStorage({ ...Mount.create(), type: Mount_Type.VOLUME, volumeDriver: driver, volumeOptions: driver_opts });
  const exists = local.inspect(path).kind !== "missing";
  const start = exists ? "is filled once from the local directory" : "starts empty";
  notes.add(at, `${path} is stored in volume ${name}, which ${isPlain ? start : "gets no local files"}`);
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
