// Loads Compose files as a project. It first applies the rules of `docker stack`. If those reject the files, it applies
// the rules of current Compose, and reports only that error. It does not build specs.

import { basename, dirname, resolve } from "node:path";
import { exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import { checkStackSize } from "../../../proto/model/service/stack-size.ts";
import { Notes } from "./notes.ts";
import { errorAt, withLocation } from "./location.ts";
import { type CombineContext, combineForCompose, combineForStack } from "./project/combine.ts";
import { withEnvFiles } from "./project/environment.ts";
import { checkProject, resolveResources } from "./project/references.ts";
import { skippedVariables } from "./project/skipped-variables.ts";
import { type Source, Sources } from "./project/sources.ts";
import { type Dialect, type Files, type ReadContext, type Variables, valuesMaxOf } from "./read-context.ts";
import { member } from "./schema/field.ts";
import { text } from "./schema/values.ts";
import { countServices } from "./text/count.ts";
import type { Model } from "./types.ts";

export interface LoadRequest {
  /** As typed by the user. "-" is stdin. */
  readonly paths: readonly string[];
  readonly envFiles: readonly string[];
  readonly profiles: readonly string[];
  readonly interpolates: boolean;
  /** The stack's name, if the project is to be deployed. */
  readonly name?: string | undefined;
  readonly cwd: string;
  readonly env: Variables;
  readonly files: Files;
}

export interface Project {
  readonly model: Model;
  readonly reading: ReadContext;
}

/** Throws SwarmError, naming the file and the line. */
export function loadProject(request: LoadRequest): Project {
  if (request.paths.length === 0) throw errorAt(undefined, "Specify a Compose file (with --compose-file)");
  const sources = new Sources(request.files, request.cwd);
  const files = request.paths.map((path) => ({ path: path === "-" ? path : resolve(request.cwd, path) }));
  if (request.name !== undefined) checkServiceCount(files.map(({ path }) => request.files.text(path)));
  try {
    const how = begin(request, sources, "stack");
    return { model: resolveResources(combineForStack(files, how), { keepsUnused: true }), reading: how.reading };
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument", "NotFound")) throw error;
  }
  const how = begin(request, sources, "compose");
  const env = { COMPOSE_PROJECT_NAME: request.name ?? projectName(files, how), ...how.reading.env };
  const reading = { ...how.reading, env };
  const model = combineForCompose(files, { ...how, reading });
  checkProject(model);
  return { model: resolveResources(model, { keepsUnused: false }), reading };
}

/** Rejects files that cannot be deployed before they are parsed, unless something in them may remove services. */
function checkServiceCount(texts: readonly string[]): void {
  if (texts.some((written) => /profiles|extends|!reset|!override/.test(written))) return;
  checkStackSize({ objects: Math.max(...texts.map(countServices)) });
}

function begin(request: LoadRequest, sources: Sources, dialect: Dialect): CombineContext {
  const { cwd, files, interpolates } = request;
  const directory = dirname(resolve(cwd, request.paths[0] ?? "-"));
  const notes = { warnings: new Notes(), hints: new Notes() };
  const dotEnv = resolve(directory, ".env");
  const skipped = request.envFiles.length > 0 ? undefined : { path: dotEnv, name: sources.nameOf(dotEnv) };
  const variables = { env: request.env, envByFile: new Map(), hintForUnset: skippedVariables(files, skipped) };
  const spend = budget(valuesMaxOf(files));
  const reading: ReadContext = { dialect, files, ...variables, interpolates, directory, ...notes, spend };
  const envFiles = request.envFiles.map((path) => ({ path, absolute: resolve(cwd, path) }));
  const env = withEnvFiles(envFiles, reading);
  const profiles = request.profiles.length > 0 ? request.profiles : (env["COMPOSE_PROFILES"]?.split(",") ?? []);
  return { sources, reading: { ...reading, env }, profiles: profiles.map((name) => name.trim()), above: [] };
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
  return (written === undefined ? basename(reading.directory) : text(written)).toLowerCase().replace(/[^\w-]/g, "");
}
