// The flags of `service stats` and `node stats`. What runs them is loaded when they are asked for.

import type { Command } from "commander";
import { MOMENT_EXAMPLES } from "../../../proto/base/moment.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { Context } from "../context.ts";
import { FORMAT_HELP, readableBy } from "../options.ts";
import type { StatsFlags } from "./stats.ts";

export function addStats(noun: Command, context: Context, kind: "service" | "node"): void {
  noun
    .command("stats")
    .description(`Show what ${kind}s use, live or in the past`)
    .argument(`[${kind}...]`)
    .option("--at <string>", `Show one minute of the past (${MOMENT_EXAMPLES})`)
    .option("--format <string>", FORMAT_HELP)
    .option("--no-stream", "Print one table and end")
    .option("--since <string>", "Show rows over time, from this moment on")
    .option(
      "--step <duration>",
      "Time that a row stands for (default: what makes up to some 30 rows)",
      readableBy(parseDuration),
    )
    .option("--until <string>", "End the rows at this moment")
    .action(async (refs: readonly string[], flags: StatsFlags) =>
      (await import("./stats.ts")).showStats(context, { kind, refs, flags }),
    );
}
