// The flags that name a stack's files, and the functions that read them. The Compose loader and the yaml package are
// imported only when a subcommand needs them.

import { resolve } from "node:path";
import { addAbortSignal } from "node:stream";
import type { Command } from "commander";
import { ALLOWANCES } from "../../../proto/model/service/privileges.ts";
import type { LoadRequest, Project } from "../../docker/compose/load.ts";
import type { ConvertedStack } from "../../docker/compose/stack/stack.ts";
import { type Context, warn } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";
import { collect } from "../options.ts";
import { readInput } from "../../client/small-files.ts";
import { type ConsentOptions, objectionOf } from "./consent.ts";
import { diskFiles } from "./disk.ts";
import { ProjectPaths } from "./project-paths.ts";

export interface FileOptions extends ConsentOptions {
  readonly composeFile?: readonly string[];
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
  readonly skipInterpolation?: boolean;
}

export function addFileOptions(command: Command): Command {
  return command
    .option("-c, --compose-file <strings>", 'Path to a Compose file, or "-" to read from stdin', collect)
    .option("--env-file <list>", "Read variables for interpolation from a file, such as .env", collect)
    .option("--profile <strings>", "Enable the services of a profile", collect);
}

function parted(given: readonly string[] = []): readonly string[] {
  return given.flatMap((each) => each.split(","));
}

/** `paths` checks the other paths that the project names. */
export async function readProject(
  context: Context,
  options: FileOptions,
  name?: string,
): Promise<Project & { readonly paths: ProjectPaths }> {
  const { loadProject } = await import("../../docker/compose/load.ts");
  const composeFiles = parted(options.composeFile).filter((path) => path !== "");
  const { allow = [], envFile: envFiles = [] } = options;
  const paths = new ProjectPaths({ composeFiles, envFiles, allow, object: objectionOf(context, options) });
  const { cwd, files } = await filesOf(context, composeFiles);
  const project = loadProject({
    paths: composeFiles,
    envFiles,
    profiles: parted(options.profile),
    interpolates: options.skipInterpolation !== true,
    name,
    env: context.env,
    cwd,
    files: context.page === undefined ? paths.guard(files) : files,
  });
  return { ...project, paths };
}

async function filesOf(context: Context, paths: readonly string[]): Promise<Pick<LoadRequest, "cwd" | "files">> {
  if (context.page !== undefined) return { cwd: resolve("/"), files: context.page.files };
  const stdin = paths.includes("-") ? await readInput(addAbortSignal(context.signal, context.stdin)) : undefined;
  return { cwd: resolve(), files: diskFiles(stdin) };
}

/** Prints a warning for each ignored setting. Throws SwarmError, naming the file and the line. */
export async function readStack(
  context: Context,
  name: string,
  options: FileOptions & { readonly build?: boolean },
): Promise<ConvertedStack> {
  if (context.page === undefined) keepOutOfCoreFiles();
  const project = await readProject(context, options, name);
  // Print these first, because an unset variable is often the cause of a later error.
  for (const line of [...project.reading.warnings.lines(), ...project.reading.hints.lines()]) warn(context, line);
  const { stackOf } = await import("../../docker/compose/stack/stack.ts");
  const allow = ALLOWANCES.filter((each) => options.allow?.includes(each));
  const stack = stackOf(project, name, { ...options, allow });
  for (const note of stack.notes) warn(context, note);
  if (stack.builds.length > 0) {
    const { pathsOf } = await import("./build-consent.ts");
    for (const path of stack.builds.flatMap(({ job }) => pathsOf(job))) project.paths.check(path);
  }
  return stack;
}
