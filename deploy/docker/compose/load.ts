// Loads Compose files as a project, without building specs. `docker stack` and Compose read the same lines differently,
// so the command chooses the rules: Compose's for `tsswarm up`, and otherwise those of `docker stack` (decision 0040).

import { basename, dirname, join, resolve, sep } from "node:path";
import { exhausted, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import { checkStackSize } from "../../../proto/model/service/stack-size.ts";
import type { VariableValues } from "../../../proto/model/service/stack-variables.ts";
import { Losses } from "./losses.ts";
import { isNeedsUp, needsUp } from "./needs-up.ts";
import { Notes, Obstacles } from "./notes.ts";
import { errorAt, withLocation } from "./location.ts";
import { type CombineContext, combineForCompose, combineForStack } from "./project/combine.ts";
import { withEnvFiles } from "./project/environment.ts";
import { checkProject, resolveResources } from "./project/references.ts";
import { skippedVariables } from "./project/skipped-variables.ts";
import { type Source, Sources } from "./project/sources.ts";
import { firstDifference } from "./project/two-readings.ts";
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
  /** The stack's stored variables. They override the others, and are the content of the project's .env. */
  readonly stored?: VariableValues | undefined;
  /** Another content for that file. */
  readonly dotEnv?: VariableValues | undefined;
}

export interface Project {
  readonly model: Model;
  readonly reading: ReadContext;
}

/** Throws SwarmError, naming the file and the line. */
export function loadProject(request: LoadRequest): Project {
  if (request.paths.length === 0) throw errorAt(undefined, "Specify a Compose file (with --compose-file)");
  const sources = new Sources(request.files, request.cwd);
  if (request.name !== undefined) checkServiceCount(filesOf(request).map(({ path }) => request.files.text(path)));
  const project = request.isUp === true ? loadForCompose(request, sources) : loadForStack(request, sources);
  for (const [path, written] of sources.texts()) project.reading.used.texts.set(path, written);
  return project;
}

function loadForCompose(request: LoadRequest, sources: Sources): Project {
  const files = filesOf(request);
  const how = begin(request, sources, "compose");
  try {
    const env = { COMPOSE_PROJECT_NAME: request.name ?? projectName(files, how), ...how.reading.env };
    const reading = { ...how.reading, env };
    const model = combineForCompose(files, { ...how, reading });
    attempt(reading, () => checkProject(model));
    return { model: resolveResources(model, reading), reading };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw rewrap(error, [error.message, ...how.reading.losses.lines()].join("\n"));
  }
}

function loadForStack(request: LoadRequest, sources: Sources): Project {
  const how = begin(request, sources, "stack");
  const { reading } = how;
  const underCompose = (): Model => loadForCompose({ ...request, obstacles: undefined }, sources).model;
  let model: Model;
  try {
    model = resolveResources(combineForStack(filesOf(request), how), reading);
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument", "NotFound") || isNeedsUp(error)) throw error;
    if (new Obstacles().attempt(underCompose) !== undefined) throw needsUp(error);
    throw rewrap(error, [error.message, ...reading.losses.lines()].join("\n"));
  }
  const { first } = reading.composeOnly;
  const difference = first && firstDifference({ stack: model, compose: underCompose() }, reading);
  if (first === undefined || difference === undefined) return { model, reading };
  const sign = first.at === undefined ? first.path : `${first.path} (${first.at.file}:${first.at.line})`;
  const problem = `${difference.path} has another meaning for Compose, and "docker stack" does not accept ${sign}`;
  throw needsUp(errorAt(difference.at ?? first.at, problem));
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
export function loadName(request: LoadRequest): { readonly name: string; readonly isDeclared: boolean } {
  const how = begin(request, new Sources(request.files, request.cwd), "compose");
  const given = request.name ?? how.reading.env["COMPOSE_PROJECT_NAME"] ?? "";
  const name = given || projectName(filesOf(request), how).replace(/^[_-]+/, "");
  if (/^[a-z\d][a-z\d_-]*$/.test(name))
    return { name, isDeclared: given !== "" || nameKey(filesOf(request), how) !== "" };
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
  const isReplaced = request.envFiles.length > 0 || request.stored !== undefined;
  const skipped = isUp || isReplaced ? undefined : { path: dotEnv, name: sources.nameOf(dotEnv) };
  const variables = { env: request.env, envByFile: new Map(), lossOfUnset: skippedVariables(files, skipped) };
  const spend = budget(valuesMaxOf(files));
  const reading: ReadContext = {
    dialect,
    isUp,
    composeOnly: {},
    isDeploy: request.name !== undefined,
    files,
    ...variables,
    givenEnv: request.env,
    // Compose files in a subdirectory name it as ../.env.
    isDotEnv: (path) => basename(path) === ".env" && join(directory, sep).startsWith(join(dirname(path), sep)),
    dotEnv: undefined,
    used: {
      paths: filesOf(request).map(({ path }) => path),
      profiles: [],
      variables: new Map(),
      inputs: new Map(),
      inEnvFiles: new Set(),
      texts: new Map(),
    },
    interpolates,
    directory,
    ...notes,
    spend,
  };
  const envFiles = request.envFiles.map((path) => ({ path, absolute: resolve(cwd, path) }));
  const givenEnv = withEnvFiles(envFiles, reading);
  // Their variables are recorded only if the project uses them.
  reading.used.texts.clear();
  const env = { ...givenEnv, ...request.stored };
  // Without profiles, Compose enables the one with the empty name.
  const listed = env["COMPOSE_PROFILES"]?.split(",") ?? (isUp ? [""] : []);
  const profiles = request.profiles.length > 0 ? request.profiles : listed;
  reading.used.profiles.push(...profiles.map((name) => name.trim()));
  const complete = { ...reading, env, givenEnv, dotEnv: request.dotEnv ?? request.stored };
  return { sources, reading: complete, profiles: reading.used.profiles, above: [] };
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

function nameKey(files: readonly Source[], { sources, reading }: CombineContext): string {
  const roots = files.flatMap((file) => sources.roots(file, reading));
  const written = roots.flatMap((root) => member(root, "name") ?? []).at(-1);
  return written === undefined ? "" : text(written);
}

function projectName(files: readonly Source[], how: CombineContext): string {
  return (nameKey(files, how) || basename(how.reading.directory)).toLowerCase().replace(/[^\w-]/g, "");
}
