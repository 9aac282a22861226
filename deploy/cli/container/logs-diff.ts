// `tsswarm container logs` and `tsswarm container diff`.

import type { Command } from "commander";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { ContainerClient } from "../../client/api/containers.ts";
import { type Context, print } from "../context.ts";
import { showOutput } from "./output.ts";
import { type Period, periodQuery } from "../period.ts";
import { validatedBy } from "../options.ts";
import { integer } from "./flags/field.ts";

export function addLogs(command: Command, context: Context): void {
  addLogFlags(command)
    .argument("<container>")
    .action(async (ref: string, flags: Period) => {
      const query = { ...flags, ...periodQuery(flags, context.now()) };
      await showContainerLogs(context, await (await context.containers()).inspect(ref), query);
    });
}

export async function showContainerLogs(
  context: Context,
  { Config, Id }: Awaited<ReturnType<ContainerClient["inspect"]>>,
  query: Parameters<ContainerClient["logs"]>[1],
): Promise<void> {
  await showOutput(context, await (await context.containers()).logs(Id, query), { tty: Config.Tty });
}

export function addLogFlags(command: Command): Command {
  return command
    .option("--details", "Show extra details provided to logs")
    .option("-f, --follow", "Follow log output")
    .option("--since <string>", "Show logs since a timestamp (2026-01-02T13:23:37Z) or relative time (42m)")
    .option(
      "-n, --tail <string>",
      "Number of lines to show from the end",
      validatedBy((text) => text === "all" || integer(-1)(text)),
      "all",
    )
    .option("-t, --timestamps", "Show timestamps")
    .option("--until <string>", "Show logs before a timestamp or relative time");
}

export function addDiff(command: Command, context: Context): void {
  command.argument("<container>").action((ref: string) => showChangedFiles(context, ref));
}

export async function showChangedFiles(context: Context, ref: string): Promise<void> {
  const changes = await (await context.containers()).changes(ref);
  for (const { Kind, Path } of changes) print(context, `${"CAD".charAt(Kind)} ${sanitizeLine(Path)}`);
}
