// Loads Compose files as a project, without building specs. `docker stack` and Compose read the same lines differently,
// and a file does not say which it was written for. So files that the rules of `docker stack` accept are read with
// them, and all others with Compose's (decision 0040). `tsswarm up` applies only Compose's.

import { basename, dirname, resolve } from "node:path";
import { type SwarmError, exhausted, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import { checkStackSize } from "../../../proto/model/service/stack-size.ts";
import { Losses } from "./losses.ts";
import { Notes } from "./notes.ts";
import { errorAt, withLocation } from "./location.ts";
import { type CombineContext, combineForCompose, combineForStack } from "./project/combine.ts";
import { withEnvFiles } from "./project/environment.ts";
import { checkProject, resolveResources } from "./project/references.ts";
import { skippedVariables } from "./project/skipped-variables.ts";
import { type Source, Sources } from "./project/sources.ts";
import { type Dialect, type Files, type ReadContext, type Variables, attempt, valuesMaxOf } from "./read-context.ts";
import { member } from "./schema/field.ts";
import { text } from "./schema/values.ts";
import { countServices } from "./text/count.ts";
import type { Model } from "./types.ts";

export interface LoadRequest extends Pick<ReadContext, "obstacles"> {
  /** As typed by the user. "-" is stdin. */
  readonly paths: readonly string[];
  readonly envFiles: readonly string[];
  readonly profiles: readonly string[];
  readonly interpolates: boolean;
  readonly isUp?: boolean | undefined;
  /** The stack's name, if the project is to be deployed. */
  readonly name?: string | undefined;
  readonly cwd: string;
  readonly env: Variables;
  readonly files: Files;
  /** Those of the env files that `env` was read from. */
  readonly envLosses?: Losses | undefined;
}

export interface Project {
  readonly model: Model;
  readonly reading: ReadContext;
}

/** Throws SwarmError, naming the file and the line. */
export function loadProject(request: LoadRequest): Project {
  if (request.paths.length === 0) throw errorAt(undefined, "Specify a Compose file (with --compose-file)");
  const sources = new Sources(request.files, request.cwd);
  const files = filesOf(request);
  if (request.name !== undefined) checkServiceCount(files.map(({ path }) => request.files.text(path)));
  let stackError: SwarmError | undefined;
  if (request.isUp !== true)
    try {
      const how = begin(request, sources, "stack");
      return { model: resolveResources(combineForStack(files, how), { keepsUnused: true }), reading: how.reading };
    } catch (error) {
      if (!isSwarmError(error, "InvalidArgument", "NotFound")) throw error;
      stackError = error;
    }
  const how = begin(request, sources, "compose");
  try {
    const env = { COMPOSE_PROJECT_NAME: request.name ?? projectName(files, how), ...how.reading.env };
    const reading = { ...how.reading, env };
    const model = combineForCompose(files, { ...how, reading });
    attempt(reading, () => checkProject(model));
    return { model: resolveResources(model, { keepsUnused: false }), reading };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw rewrap(error, [error.message, ...otherMistake(error, stackError), ...how.reading.losses.lines()].join("\n"));
  }
}

/**
 * If a file for `docker stack` has a mistake, Compose's rules may fail earlier, at a line that is correct for `docker
 * stack`. So the first error is reported too, unless it is at the same line, or only says that a key needs Compose.
 */
function otherMistake({ details, message }: SwarmError, stackError: SwarmError | undefined): readonly string[] {
  if (stackError === undefined || stackError.details["dialect"] === "compose" || stackError.message === message)
    return [];
  const isSameLine = ["file", "line"].every((key) => stackError.details[key] === details[key]);
  return isSameLine ? [] : [`The rules of "docker stack" reject the files too: ${stackError.message}`];
}

/** The variables for interpolation. It reads no Compose file. */
export function loadVariables(request: LoadRequest): {
  readonly env: Variables;
  readonly losses: Losses;
} {
  const { env, losses } = begin(request, new Sources(request.files, request.cwd), "compose").reading;
  return { env, losses };
}

/** The name that Compose gives the project. The rest of the files need not be valid. */
export function loadName(request: LoadRequest): string {
  const how = begin(request, new Sources(request.files, request.cwd), "compose");
  const given = request.name ?? how.reading.env["COMPOSE_PROJECT_NAME"] ?? "";
  const name = given || projectName(filesOf(request), how).replace(/^[_-]+/, "");
  if (/^[a-z\d][a-z\d_-]*$/.test(name)) return name;
  const rule = "lowercase letters, digits, hyphens and underscores, starting with a letter or digit";
  throw errorAt(undefined, `invalid project name "${name}": pass -p with ${rule}`);
}

function filesOf({ cwd, paths }: LoadRequest): readonly Source[] {
  return paths.map((path) => ({ path: path === "-" ? path : resolve(cwd, path) }));
}

/** Rejects files that cannot be deployed before they are parsed, unless something in them may remove services. */
function checkServiceCount(texts: readonly string[]): void {
  if (texts.some((written) => /profiles|extends|!reset|!override/.test(written))) return;
  checkStackSize({ objects: Math.max(...texts.map(countServices)) });
}

function begin(request: LoadRequest, sources: Sources, dialect: Dialect): CombineContext {
  const { cwd, files, interpolates, isUp = false, obstacles } = request;
  const directory = dirname(resolve(cwd, request.paths[0] ?? "-"));
  const notes = { obstacles, warnings: new Notes(), hints: new Notes(), losses: new Losses() };
  notes.losses.addAll(request.envLosses);
  const dotEnv = resolve(directory, ".env");
  const skipped = isUp || request.envFiles.length > 0 ? undefined : { path: dotEnv, name: sources.nameOf(dotEnv) };
  const variables = { env: request.env, envByFile: new Map(), lossOfUnset: skippedVariables(files, skipped) };
  const spend = budget(valuesMaxOf(files));
  const reading: ReadContext = {
    dialect,
    isUp,
    isDeploy: request.name !== undefined,
    files,
    ...variables,
    used: { paths: filesOf(request).map(({ path }) => path), profiles: [], variables: new Map(), inputs: new Map() },
    interpolates,
    directory,
    ...notes,
    spend,
  };
  const envFiles = request.envFiles.map((path) => ({ path, absolute: resolve(cwd, path) }));
  const env = withEnvFiles(envFiles, reading);
  // Without profiles, Compose enables the one with the empty name.
  const listed = env["COMPOSE_PROFILES"]?.split(",") ?? (isUp ? [""] : []);
  const profiles = request.profiles.length > 0 ? request.profiles : listed;
  reading.used.profiles.push(...profiles.map((name) => name.trim()));
  return { sources, reading: { ...reading, env }, profiles: reading.used.profiles, above: [] };
}

function budget(max: number): ReadContext["spend"] {
  let left = max;
  return (at, values) => {
    left -= values;
    if (left >= 0) return;
    const message = `the files have more than ${max} values after expanding aliases, ranges, variables and includes`;
    throw exhausted(withLocation(at, message));
  };
}

function projectName(files: readonly Source[], { sources, reading }: CombineContext): string {
  const roots = files.flatMap((file) => sources.roots(file, reading));
  const written = roots.flatMap((root) => member(root, "name") ?? []).at(-1);
  return ((written === undefined ? "" : text(written)) || basename(reading.directory))
    .toLowerCase()
    .replace(/[^\w-]/g, "");
}
