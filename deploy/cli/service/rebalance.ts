// `tsswarm service rebalance`: moves running tasks to nodes that have fewer.

import type { Command } from "commander";
import { rebalanceServices } from "../../client/operations/service/control.ts";
import { type Context, print, warn } from "../context.ts";
import { table } from "../../client/describe/table.ts";
import { parseIntegerFlag } from "../options.ts";

export function addRebalance(command: Command, context: Context): void {
  command
    .command("rebalance")
    .description("Spread running tasks evenly across nodes, starting each replacement first")
    .argument("[service...]", "Services to rebalance (default all)")
    .option("--max-moves <uint>", "Maximum number of tasks to move (default 100)", (text: string) =>
      parseIntegerFlag(text, { flag: "--max-moves", min: 1, max: 1_000 }),
    )
    .option("--dry-run", "Show the moves without applying them")
    .action(async (refs: readonly string[], options: { maxMoves?: number; dryRun?: boolean }) => {
      const moves = await rebalanceServices(context, { ...options, refs }, ({ message }) => warn(context, message));
      if (moves.length === 0) {
        print(context, "Nothing to move: the tasks are spread as evenly as the nodes allow.");
        return;
      }
      const rows = moves.map(({ taskName, from, to, reason }) => [taskName, from, to, reason]);
      print(context, table([["TASK", "FROM", "TO", "WHY"], ...rows]).trimEnd());
      if (options.dryRun !== true)
        print(context, "Moving in the background. Use `tsswarm service ps` to check progress.");
    });
}
