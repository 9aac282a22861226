// Combines several files into one model, in the order that each dialect uses. `docker stack` resolves service
// environments in each file and then merges. Compose follows `include` and `extends`, merges, and resolves them last.

import { dirname, join } from "node:path";
import { cleanPath } from "../../../../proto/base/path.ts";
import { ORIGIN, errorAt, locationOf, mapNamed } from "../location.ts";
import { type ReadContext, absolutePath } from "../read-context.ts";
import { member } from "../schema/field.ts";
import { readModel } from "../schema/model.ts";
import { service as readService } from "../schema/service.ts";
import { LATEST_VERSION } from "../schema/version.ts";
import { INACTIVE, type Include, type Model, type Service } from "../types.ts";
import { resolveEnvironments, withEnvFiles } from "./environment.ts";
import { mergeModels, mergeServices } from "./merge.ts";
import type { Source, Sources } from "./sources.ts";
import { noteInput } from "../usage.ts";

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

interface ExtendsContext {
  /** The file that defines the service. */
  readonly path: string;
  readonly reading: ReadContext;
  readonly sources: Sources;
}

const CHAIN_MAX = 64;

export function combineForStack(files: readonly Source[], { profiles, reading, sources }: CombineContext): Model {
  const models = files
    .flatMap((file) => sources.roots(file, reading))
    .map((root): Model => ({ version: LATEST_VERSION, ...readModel(root) }));
  const other = models.find(({ version }) => version !== models[0]?.version);
  if (other !== undefined) reading.composeOnly.first ??= { path: "version", at: locationOf(other, "version") };
  const merged = (all: readonly Model[]): Model => all.reduce((base, over) => mergeModels({ base, over }, "stack"));
  const hasProfiles = models.some(({ services = {} }) => Object.values(services).some((each) => "profiles" in each));
  const inactive = mapNamed(hasProfiles ? merged(models).services : {}, (each) =>
    isEnabled(each, profiles) ? undefined : each,
  );
  reading.losses.forget(Object.keys(inactive));
  // The env files of disabled services need not exist.
  const resolved = models.map((model) => {
    const services = mapNamed(model.services, (each, key) => (Object.hasOwn(inactive, key) ? undefined : each));
    return resolveEnvironments({ ...model, services }, reading);
  });
  return { ...merged(resolved), [INACTIVE]: inactive };
}

function isEnabled({ profiles: own = [] }: Service, profiles: readonly string[]): boolean {
  return own.length === 0 || [...own, "*"].some((profile) => profiles.includes(profile));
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
  if (models.length === 0) {
    // Deploying an empty project could remove every service, but an included file may add nothing.
    if (how.above.length === 0 && files[0] !== undefined) throw sources.emptyError(files[0]);
    return {};
  }
  const merged = models.reduce((base, over) => mergeModels({ base, over }, "compose"));
  const model = { ...merged, services: mapNamed(merged.services, withUniqueMounts) };
  const isOn = (service: Service): boolean => isEnabled(service, profiles);
  // The env files of disabled services need not exist. An including file may still enable those services.
  const on = resolveEnvironments(
    { ...model, services: mapNamed(model.services, (each) => (isOn(each) ? each : undefined)) },
    reading,
  );
  if (how.above.length > 0) return { ...on, services: { ...model.services, ...on.services } };
  const inactive = mapNamed(model.services, (each) => (isOn(each) ? undefined : each));
  reading.losses.forget(Object.keys(inactive));
  return { ...on, [INACTIVE]: inactive };
}

/** As in Compose, the last mount at a path wins, even within one file. */
function withUniqueMounts(service: Service): Service {
  const byTarget = new Map(service.volumes?.map((mount) => [cleanPath(mount.target ?? ""), mount]));
  return { ...service, volumes: service.volumes && [...byTarget.values()] };
}

/** An included file is a separate project, with its own directory and its own .env. */
function included(entry: Include, how: CombineContext): Model {
  const { reading, above, sources } = how;
  const from = locationOf(entry);
  if (reading.files.isPasted === true)
    throw errorAt(from, "include needs local files: paste the services into this file, or deploy with the CLI");
  if (entry.path?.some((path) => /^(\w+:\/\/|git@)/.test(path)) === true)
    throw errorAt(from, "include supports only local files: download the file and use its path");
  noteInput(reading, "file", "include");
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
  const model = combineForCompose(files, { ...how, reading: { ...reading, directory, env } });
  const { services, networks, volumes, secrets, configs, "x-tsswarm": settings } = model;
  if (settings?.failover)
    throw errorAt(
      locationOf(settings, "failover"),
      "x-tsswarm.failover applies to the whole stack: move it from this included file to the project's own",
    );
  const atHome = (each: Service): Service =>
    each.build === undefined ? each : { ...each, build: { context: directory, ...each.build } };
  return { services: mapNamed(services, atHome), networks, volumes, secrets, configs };
}

/**
 * Resolves `extends`, which merges a service over another one from the same or a different file. Only that service is
 * read from the other file, and its paths are relative to that file's directory.
 */
function resolveExtends(model: Model, home: ExtendsContext): Model {
  const file = home.sources.nameOf(home.path);
  return { ...model, services: mapNamed(model.services, (each, name) => extended(each, home, [`${name} in ${file}`])) };
}

function extended({ extends: link, ...service }: Service, home: ExtendsContext, chain: readonly string[]): Service {
  if (link === undefined) return service;
  const from = locationOf(link);
  if (link.service === undefined) throw errorAt(from, "extends: service is required");
  const { sources } = home;
  const path = link.file === undefined ? home.path : absolutePath(link.file, home.reading);
  if (!home.reading.used.paths.includes(path)) noteInput(home.reading, "file", "extends");
  const reading = link.file === undefined ? home.reading : { ...home.reading, directory: dirname(path) };
  reading.losses.markExtended(link.service);
  const step = `${link.service} in ${sources.nameOf(path)}`;
  if (chain.includes(step)) throw errorAt(from, `extends cycle detected: ${[...chain, step].join(" -> ")}`);
  if (chain.length > CHAIN_MAX) throw errorAt(from, `extends chain is longer than ${CHAIN_MAX} services`);
  for (const root of sources.roots({ path, from }, reading)) {
    const found = member(member(root, "services"), link.service);
    if (found === undefined) continue;
    const base = extended(readService(found), { path, reading, sources }, [...chain, step]);
    return mergeServices({ base, over: service });
  }
  throw errorAt(from, `cannot extend: there is no service ${step}`);
}
