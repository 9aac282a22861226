// `stack config`: prints Compose files after merging and interpolation. It needs no daemon.

import type { Command } from "commander";
import { type Context, print, warn } from "../context.ts";
import { type FileOptions, addFileOptions, sourceOf } from "./files.ts";

export function addConfig(stack: Command, context: Context): void {
  addFileOptions(stack.command("config"), [])
    .description("Outputs the final config file, after doing merges and interpolations")
    .option("--skip-interpolation", "Skip interpolation and output only merged config")
    .action(async (options: FileOptions) => {
      const { readProject } = await import("../../client/operations/stack/load.ts");
      const source = { ...(await sourceOf(context, options)), interpolates: options.skipInterpolation !== true };
      const project = readProject(source, ({ message }) => warn(context, message));
      const { printProject } = await import("../../docker/compose/print.ts");
      const { dialect, hints, warnings } = project.reading;
      // Compose warns about unset variables, but `docker stack config` does not.
      for (const line of [...warnings.lines(), ...(dialect === "compose" ? hints.lines() : [])]) warn(context, line);
      print(context, printProject(project));
    });
}
