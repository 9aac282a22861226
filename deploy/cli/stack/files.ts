// The flags that name a stack's files, and the functions that read them. The Compose loader and the yaml package are
// imported only when a subcommand needs them.

import { resolve } from "node:path";
import { addAbortSignal } from "node:stream";
import type { Command } from "commander";
import type { Allowance } from "../../../proto/model/service/privileges.ts";
import type { LoadRequest, Project } from "../../docker/compose/load.ts";
import type { ConvertedStack } from "../../docker/compose/stack/stack.ts";
import { type Context, warn } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";
import { collect } from "../options.ts";
import { readInput } from "../small-files.ts";
import { diskFiles } from "./disk.ts";

export interface FileOptions {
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

export async function readProject(context: Context, options: FileOptions, name?: string): Promise<Project> {
  const { loadProject } = await import("../../docker/compose/load.ts");
  const parted = (given: readonly string[] = []): readonly string[] => given.flatMap((each) => each.split(","));
  const paths = parted(options.composeFile).filter((path) => path !== "");
  return loadProject({
    paths,
    envFiles: options.envFile ?? [],
    profiles: parted(options.profile),
    interpolates: options.skipInterpolation !== true,
    name,
    env: context.env,
    ...(await filesOf(context, paths)),
  });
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
  options: FileOptions & { readonly build?: boolean; readonly allow?: readonly Allowance[] },
): Promise<ConvertedStack> {
  if (context.page === undefined) keepOutOfCoreFiles();
  const project = await readProject(context, options, name);
  // Print these first, because an unset variable is often the cause of a later error.
  for (const line of [...project.reading.warnings.lines(), ...project.reading.hints.lines()]) warn(context, line);
  const { stackOf } = await import("../../docker/compose/stack/stack.ts");
  const stack = stackOf(project, name, options);
  for (const note of stack.notes) warn(context, note);
  return stack;
}
