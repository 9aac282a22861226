// `stack config`: prints Compose files after merging and interpolation. It needs no daemon.

import type { Command } from "commander";
import { type Context, print, warn } from "../context.ts";
import { addConsentOptions } from "./consent.ts";
import { type FileOptions, addFileOptions, readProject } from "./files.ts";

export function addConfig(stack: Command, context: Context): void {
  addConsentOptions(addFileOptions(stack.command("config")), [])
    .description("Outputs the final config file, after doing merges and interpolations")
    .option("--skip-interpolation", "Skip interpolation and output only merged config")
    .action(async (options: FileOptions) => {
      const project = await readProject(context, options);
      const { printProject } = await import("../../docker/compose/print.ts");
      const { dialect, hints, warnings } = project.reading;
      // Compose warns about unset variables, but `docker stack config` does not.
      for (const line of [...warnings.lines(), ...(dialect === "compose" ? hints.lines() : [])]) warn(context, line);
      print(context, printProject(project));
    });
}
