// `tsswarm migrate`: takes over the stacks of a Docker Swarm that runs on the same hosts.

import type { Command } from "commander";
import { parseDuration } from "../../proto/base/units.ts";
import { splitCommas } from "../../proto/model/image/build-job.ts";
import { progressLines } from "../client/operations/stack/report.ts";
import { finishText } from "../migrate/finish.ts";
import { migrate } from "../migrate/migrate.ts";
import { planMigration } from "../migrate/plan/plan.ts";
import { planText } from "../migrate/plan/text.ts";
import type { Side } from "../migrate/record.ts";
import { type Context, inform, print, warn } from "./context.ts";
import { collect, validatedBy } from "./options.ts";

interface MoveFlags {
  readonly timeout: string;
  readonly monitor?: string;
  readonly ignore?: readonly string[];
  readonly stopFirst?: readonly string[];
}

export function addMigrate(parent: Command, context: Context): void {
  parent
    .command("plan")
    .description("Show whether and how Docker's stacks can move")
    .action(async () => print(context, planText(await planMigration(context))));
  addMove(parent.command("stack").description("Move stacks from Docker, with their data"), context, "tsswarm")
    .option(
      "--stop-first <list>",
      "Service that must not run in both clusters at once, although it has no data",
      collect,
    )
    .option("--ignore <list>", "Move without these settings, which cannot be applied", collect);
  addMove(parent.command("back").description("Return stacks to Docker, with their current data"), context, "docker");
  parent
    .command("finish")
    .description("List what is left of Docker's, and how to remove it")
    .action(async () => print(context, await finishText(context)));
}

function addMove(command: Command, context: Context, target: Side): Command {
  return command
    .argument("<name...>")
    .option("--timeout <duration>", "Time for tasks to stop or become healthy", validatedBy(parseDuration), "5m")
    .option(
      "--monitor <duration>",
      "Time that new tasks must run before they get the ports (default 5s, or 20s if one uses Docker's socket)",
      validatedBy(parseDuration),
    )
    .action(async (stacks: readonly string[], { ignore, monitor, stopFirst = [], timeout }: MoveFlags) => {
      const times = {
        timeoutMs: parseDuration(timeout),
        monitorMs: monitor === undefined ? undefined : parseDuration(monitor),
      };
      const request = {
        ...times,
        stacks: [...new Set(stacks)].sort(),
        target,
        stopFirst,
        ignore: splitCommas(ignore),
        credentialEnv: context.env,
      };
      context.outliveOutput?.();
      try {
        await migrate(context, request, (event) => {
          if (event.kind === "warning") warn(context, event.message);
          else if (event.kind === "migrating") print(context, event.message);
          else for (const line of progressLines(event)) print(context, line);
        });
      } finally {
        if (context.signal.aborted)
          inform(context, "Services may be stopped. Repeat the command to continue, or run its opposite to undo it.");
      }
    });
}
