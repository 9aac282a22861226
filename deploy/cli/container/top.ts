// `top`: lists a container's processes. `tsswarm top` without a container shows the cluster's nodes and services.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import { table } from "../../client/describe/table.ts";
import { parseSort } from "../stats/sort.ts";
import type { TopFlags } from "../stats/top.ts";

export function addTop(command: Command, context: Context): void {
  if (command.parent?.name() === "container")
    command.description("List the processes of a container").argument("<container>");
  else
    command
      .argument("[container]")
      .option("--no-stream", "Print nodes and services once and exit")
      .option(
        "--sort <string>",
        "Sort nodes and services by cpu (default), memory, connections, requests, errors or latency",
        parseSort,
      );
  command
    .argument("[arg...]", "Options for ps")
    .action(async (ref: string | undefined, words: readonly string[], flags: TopFlags) => {
      if (ref === undefined) return (await import("../stats/top.ts")).showTop(context, flags);
      if (flags.sort !== undefined)
        throw invalid("--sort applies to nodes and services: put ps options after the container");
      const top = await (await context.containers()).top(ref, words.join(" "));
      context.stdout.write(table([top.Titles, ...top.Processes]));
    });
}
