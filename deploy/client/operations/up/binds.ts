// Loads a project for `up`: plans its relative binds against the cluster's volumes, and scans what has to be sent.

import { assert } from "../../../../proto/base/assert.ts";
import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { directoryKey, directoryOfVolume } from "../../../../proto/model/volume/project-volumes.ts";
import { hasPlainStorage } from "../../../../proto/model/volume/sized.ts";
import { own } from "../../../docker/compose/location.ts";
import { Notes, Obstacles } from "../../../docker/compose/notes.ts";
import { type StackScope, fullName } from "../../../docker/compose/stack/scope.ts";
import type { ConvertedStack } from "../../../docker/compose/stack/stack.ts";
import { type BindPlan, type LocalSource, planBinds, relativeBinds } from "../../../docker/compose/up/binds.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { directoryVolumes } from "../../queries/directory-volumes.ts";
import { deployedServices } from "../stack/deployed.ts";
import { type StackSource, loadStack, readProject } from "../stack/load.ts";
import { type LocalPaths, localPaths } from "./local-paths.ts";
import { volumeToReplace } from "./replace.ts";
import type { ScannedFiles } from "./scan-files.ts";
import { withSidecars } from "../../../docker/compose/up/sidecars.ts";

export interface ScannedBinds extends BindPlan {
  readonly local: LocalPaths;
  /** The sources to upload. */
  readonly scans: ReadonlyMap<LocalSource, ScannedFiles>;
  /** The names of the existing volumes that get the local files again. */
  readonly replaced: readonly string[];
}

type Scope = StackScope & { readonly local: LocalPaths };

/** Like `loadStack`. Under `up`, the stack's mounts are incomplete until `withStoredBinds`. */
export async function loadWithBinds(
  client: OperationClient,
  request: StackSource & {
    readonly name: string;
    readonly build: boolean;
    readonly replace?: readonly string[] | undefined;
  },
  onProgress: OnProgress,
): Promise<ConvertedStack & { readonly binds?: ScannedBinds }> {
  const project = readProject(request, onProgress);
  const { model, paths, reading } = project;
  const { name: stack, replace = [] } = request;
  if (!reading.isUp || relativeBinds(model.services).length + replace.length === 0)
    return loadStack(request, onProgress, project);
  const local = localPaths(reading.directory, paths, client.signal);
  const scope = { ...project, local, stack, notes: new Notes(), obstacles: new Obstacles(), allowed: [] };
  const stored = (await directoryVolumes(client, stack)).filter(
    ({ name, path }) => name === fullName(scope, directoryKey(path), own(model.volumes, directoryKey(path))),
  );
  // A node may be about to create the volume of a deployed service.
  const mounted = (await deployedServices(client, stack))
    .flatMap(({ spec }) => spec.task.container.mounts)
    .flatMap(({ source: name }) => directoryOfVolume({ name, stack }) ?? []);
  const plan = planBinds(
    { ...scope, model: withSidecars(scope) },
    { ...local, existing: [...new Set([...stored.map(({ path }) => path), ...mounted])] },
  );
  const requested = replace.map((path) => volumeToReplace(path, plan, local));
  const replaced = stored.map(({ name }) => name).filter((name) => requested.includes(name));
  const needed = [...plan.files.values()];
  for (const [name, source] of plan.volumes) {
    const volume = stored.find((each) => each.name === name);
    if (replaced.includes(name)) needed.push(source);
    else if (volume !== undefined) await noteDifference(source, volume.content, scope);
    else if (announceVolume(source, name, scope)) needed.push(source);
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
  const scans = await scanAll(needed, scope);
  const loaded = scope.obstacles.attempt(() => loadStack(request, onProgress, { ...project, model: plan.model }));
  scope.obstacles.check();
  assert(loaded !== undefined, "a failed conversion is an obstacle");
  reportWarnings(onProgress, scope.notes.lines());
  return { ...loaded, binds: { ...plan, local, scans, replaced } };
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

async function noteDifference(source: LocalSource, content: string, { local, notes }: Scope): Promise<void> {
  const { at, path } = source;
  if (local.inspect(path).kind === "missing") return;
  const inUse = `the cluster's copy of ${path} is in use`;
  try {
    const scanned = await local.peek(source);
    if (scanned.content === content || scanned.entries === 1) return;
    const command = `tsswarm up --replace ${/^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`}`;
    notes.add(at, `${inUse}, and lacks the local changes: to discard it for the local directory, run "${command}"`);
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument", "NotFound")) throw error;
    notes.add(at, `${inUse}; the local directory is too large to compare, or unreadable`);
  }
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
