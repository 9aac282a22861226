// Finds a project's files, variables and name, in the places and the order that Docker Compose does.

import { existsSync, statSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { type SwarmError, isSwarmError, notFound } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { splitCommas } from "../../../../proto/model/image/build-job.ts";
import { type LoadRequest, loadName, loadVariables } from "../../../docker/compose/load.ts";
import { Losses } from "../../../docker/compose/losses.ts";
import type { Variables } from "../../../docker/compose/read-context.ts";
import { type OnProgress, reportWarnings } from "../../operation.ts";
import { type StackSource, diskFiles } from "../stack/load.ts";
import { ProjectPaths } from "../stack/project-paths.ts";

const FILE_NAMES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES = ["compose", "docker-compose"].flatMap((stem) => [
  `${stem}.override.yml`,
  `${stem}.override.yaml`,
]);

export interface ProjectRequest extends Omit<StackSource, "localProject" | "recalled" | "text" | "up"> {
  /** It also selects the stack of another project, whatever services that has. */
  readonly name?: string | undefined;
}

/** Returns a request for `deployStack` or `planStack`, with the rules of `up`. `recallProject` adds the remembered settings. */
export function findProject(request: ProjectRequest, onProgress: OnProgress): StackSource & { readonly name: string } {
  const { allow = [], files: typed = [], variables: shell = {} } = request;
  const disk = request.disk ?? diskFiles(request.stdin);
  const envFiles = request.envFiles ?? splitCommas([shell["COMPOSE_ENV_FILES"] ?? ""]);
  const projectOf = (composeFiles: readonly string[]): ProjectPaths =>
    new ProjectPaths({ composeFiles, envFiles, allow });
  const loading = (paths: readonly string[], env: Variables): LoadRequest => {
    const files = projectOf(paths).guard(disk);
    return { paths, env, files, envFiles: [], profiles: [], interpolates: true, isUp: true, cwd: resolve() };
  };
  const envLosses = new Losses();
  const withEnvBeside = (path: string, env: Variables): Variables => {
    const read = loadVariables({
      ...loading([path], env),
      envFiles: envFiles.length > 0 ? envFiles : dotEnv(path, env),
    });
    envLosses.addAll(read.losses);
    return read.env;
  };
  // The working directory's variables can select files in another directory, which has further variables.
  const start = typed[0] ?? "-";
  const first = withEnvBeside(start, { PWD: resolve(), ...shell });
  const files = typed.length > 0 ? typed : (listedFiles(first) ?? defaultFiles(onProgress));
  // A project must not widen what it may read by listing files elsewhere.
  if (typed.length === 0 && first["COMPOSE_FILE"] !== shell["COMPOSE_FILE"])
    for (const path of files) projectOf([start]).check(resolve(path));
  const [main = start] = files;
  const variables = dirname(resolve(main)) === dirname(resolve(start)) ? first : withEnvBeside(main, first);
  const { isDeclared: isNameDeclared, name } = loadName({ ...loading(files, variables), name: request.name });
  // Standard input and pipes are in no project's directory.
  const directory = disk.isRegular?.(main) === true ? dirname(resolve(main)) : resolve();
  const isNameExplicit = (request.name ?? "") !== "";
  return {
    ...request,
    localProject: { directory, env: shell, envFiles, isNameExplicit, isNameDeclared },
    name,
    files,
    disk,
    envFiles: [],
    envLosses,
    variables: { ...variables, COMPOSE_PROJECT_NAME: name },
    up: true,
  };
}

/** Whether `findProject` has files without being given any. */
export function hasDefaultFiles({ variables = {} }: ProjectRequest): boolean {
  try {
    findProject({ variables: { ...variables, COMPOSE_ENV_FILES: "" }, name: "any" }, () => undefined);
    return true;
  } catch (error) {
    // `findProject` reports any other problem.
    return !isSwarmError(error, "NotFound");
  }
}

/** Python's virtual environments are often directories with this name. */
function dotEnv(beside: string, env: Variables): readonly string[] {
  const path = join(dirname(beside), ".env");
  const isDisabled = /^(1|t|true)$/i.test(env["COMPOSE_DISABLE_ENV_FILE"] ?? "");
  return isDisabled || !existsSync(path) || statSync(path).isDirectory() ? [] : [path];
}

function listedFiles({
  COMPOSE_FILE: list = "",
  COMPOSE_PATH_SEPARATOR: between = "",
}: Variables): string[] | undefined {
  return list === "" ? undefined : list.split(between || delimiter);
}

function defaultFiles(onProgress: OnProgress): readonly string[] {
  const firstOf = (directory: string, names: readonly string[]): readonly string[] => {
    const [used, ...others] = names.filter((name) => existsSync(join(directory, name)));
    if (used === undefined) return [];
    reportWarnings(
      onProgress,
      others.map((name) => asWarning("other-file-ignored", `${name} is ignored, because ${used} takes precedence`)),
    );
    return [join(directory, used)];
  };
  for (let directory = resolve(); ; directory = dirname(directory)) {
    const found = firstOf(directory, FILE_NAMES);
    if (found.length > 0) return [...found, ...firstOf(directory, OVERRIDE_NAMES)];
    if (dirname(directory) === directory) throw noProjectHere();
  }
}

export function noProjectHere(): SwarmError {
  return notFound(`no compose.yaml or docker-compose.yml in ${resolve()} or its parents: name a Compose file with -f`);
}
