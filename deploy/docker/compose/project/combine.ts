// Combines several files into one model, in the order that each dialect uses. `docker stack` resolves service
// environments in each file and then merges. Compose follows `include` and `extends`, merges, and resolves them last.

import { dirname, join } from "node:path";
import { ORIGIN, mapNamed, locationOf, errorAt } from "../location.ts";
import { type ReadContext, absolutePath } from "../read-context.ts";
import { readModel } from "../schema/model.ts";
import { LATEST_VERSION } from "../schema/version.ts";
import type { Include, Model, Service } from "../types.ts";
import { resolveEnvironments, withEnvFiles } from "./environment.ts";
import { resolveExtends } from "./extends.ts";
import { mergeModels } from "./merge.ts";
import type { Source, Sources } from "./sources.ts";

export interface CombineContext {
  readonly sources: Sources;
  readonly reading: ReadContext;
  /** "*" enables all profiles. */
  readonly profiles: readonly string[];
  /** The paths of the files that include these. */
  readonly above: readonly string[];
}

const INCLUDE_DEPTH_MAX = 32;
/**
 * Each include is charged as this many values, which stops files that include each other an exponential number of
 * times.
 */
const INCLUDE_VALUES = 500;

export function combineForStack(files: readonly Source[], { sources, reading }: CombineContext): Model {
  const models = files
    .flatMap((file) => sources.roots(file, reading))
    .map((root): Model => ({ version: LATEST_VERSION, ...resolveEnvironments(readModel(root), reading) }));
  return models.reduce((base, over) => {
    if (base.version !== over.version) throw errorAt(locationOf(over, "version"), "the files have different versions");
    return mergeModels({ base, over }, "stack");
  });
}

export function combineForCompose(files: readonly Source[], how: CombineContext): Model {
  const { sources, reading, profiles } = how;
  for (const { path } of files) reading.envByFile.set(sources.nameOf(path), reading.env);
  const models = files.flatMap((file) =>
    sources.roots(file, reading).flatMap((root) => {
      const { include = [], version: _version, ...model } = readModel(root);
      const parts = include.map((entry) => included(entry, { ...how, above: [...how.above, file.path] }));
      return [...parts, resolveExtends(model, { path: file.path, reading, sources })];
    }),
  );
  const model = models.reduce((base, over) => mergeModels({ base, over }, "compose"));
  const isOn = ({ profiles: own = [] }: Service): boolean =>
    own.length === 0 || [...own, "*"].some((profile) => profiles.includes(profile));
  // The env files of disabled services need not exist. An including file may still enable those services.
  const on = resolveEnvironments(
    { ...model, services: mapNamed(model.services, (each) => (isOn(each) ? each : undefined)) },
    reading,
  );
  return how.above.length === 0 ? on : { ...on, services: { ...model.services, ...on.services } };
}

/** An included file is a separate project, with its own directory and its own .env. */
function included(entry: Include, how: CombineContext): Model {
  const { reading, above, sources } = how;
  const from = locationOf(entry);
  if (reading.files.isPasted === true)
    throw errorAt(from, "include needs local files: paste the services into this file, or deploy with the CLI");
  if (entry.path?.some((path) => /^(\w+:\/\/|git@)/.test(path)) === true)
    throw errorAt(from, "include supports only local files: download the file and use its path");
  const paths = (entry.path ?? []).map((path) => absolutePath(path, reading));
  if (paths[0] === undefined) throw errorAt(from, "include: path is required");
  const again = paths.find((path) => above.includes(path));
  if (again !== undefined)
    throw errorAt(
      from,
      `include cycle detected: ${[...above, again].map((path) => sources.nameOf(path)).join(" -> ")}`,
    );
  if (above.length > INCLUDE_DEPTH_MAX) throw errorAt(from, `includes are nested more than ${INCLUDE_DEPTH_MAX} deep`);
  reading.spend(from, INCLUDE_VALUES);
  const directory = absolutePath(entry.project_directory ?? dirname(paths[0]), reading);
  const envFiles = entry.env_file?.map((path) => ({
    path,
    absolute: absolutePath(path, reading),
    [ORIGIN]: entry[ORIGIN],
  }));
  const env = withEnvFiles(envFiles ?? [{ absolute: join(directory, ".env"), required: false }], reading);
  const files = paths.map((path) => ({ path, from }));
  const { services, networks, volumes, secrets, configs } = combineForCompose(files, {
    ...how,
    reading: { ...reading, directory, env },
  });
  const atHome = (each: Service): Service =>
    each.build === undefined ? each : { ...each, build: { context: directory, ...each.build } };
  return { services: mapNamed(services, atHome), networks, volumes, secrets, configs };
}
