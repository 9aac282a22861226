// The flags of `service stats` and `node stats`. The implementation is loaded on use.

import type { Command } from "commander";
import { TIMESTAMP_EXAMPLES } from "../../../proto/base/timestamp.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { Context } from "../context.ts";
import { FORMAT_HELP, validatedBy } from "../options.ts";
import type { StatsFlags } from "./stats.ts";

export function addStats(noun: Command, context: Context, kind: "service" | "node"): void {
  noun
    .command("stats")
    .description(`Display live or past resource usage of ${kind}s`)
    .argument(`[${kind}...]`)
    .option("--at <string>", `Show the minute at a past time (${TIMESTAMP_EXAMPLES})`)
    .option("--format <string>", FORMAT_HELP)
    .option("--no-stream", "Print one result and exit")
    .option("--since <string>", "Show a time series starting at this time")
    .option(
      "--step <duration>",
      "Interval of each row (default: chosen to give up to about 30 rows)",
      validatedBy(parseDuration),
    )
    .option("--until <string>", "End the time series at this time")
    .action(async (refs: readonly string[], flags: StatsFlags) =>
      (await import("./stats.ts")).showStats(context, { kind, refs, flags }),
    );
}
