// `tsswarm logs`: the logs of a whole stack, or of the service, task or container that a name stands for.

import { type Command, Option } from "commander";
import { invalid } from "../../proto/base/errors.ts";
import { checkOwnStack } from "../client/queries/names/service.ts";
import { findTarget } from "../client/queries/names/target.ts";
import { addLogFlags, showContainerLogs } from "./container/logs-diff.ts";
import type { Context } from "./context.ts";
import { periodQuery } from "./period.ts";
import type { LogsFlags } from "./service/logs.ts";
import { type StackFlag, addStackFlag, projectHere } from "./stack/here.ts";
import { nameRequest } from "./stack/names.ts";

type Flags = StackFlag & Omit<LogsFlags, "raw" | "resolve" | "taskIds" | "trunc">;

/** Lines of each task that precede the new ones, when the user has asked neither to follow nor for a range. */
const RECENT_LINES = "20";
const LABELS = { resolve: true, taskIds: false, trunc: true };

export function addLogs(command: Command, context: Context): void {
  addStackFlag(addLogFlags(command))
    .addOption(new Option("--no-follow").hideHelp())
    .option("--grep <text>", "Search a stack, service or task for lines that contain this text, ignoring case")
    .argument("[service|task|container]", "Default: the whole stack, which a terminal follows unless --follow=false")
    .action(async (ref: string | undefined, flags: Flags) => {
      if (ref === undefined) return showStack(context, flags, command.getOptionValueSource("tail") !== "default");
      if (ref === "") throw invalid("the name is empty");
      const target = await findTarget(context, nameRequest(context, ref, flags));
      if (target.kind === "container") {
        if (flags.grep !== undefined) throw invalid(`--grep cannot search container ${ref}: pipe its logs to grep`);
        return showContainerLogs(context, target.container, { ...flags, ...periodQuery(flags, context.now()) });
      }
      const { showLogs } = await import("./service/logs.ts");
      return showLogs(context, target.kind === "task" ? target.id : target.service.id, { ...flags, ...LABELS });
    });
}

/** A script expects a command to end, so only a terminal follows by default. */
async function showStack(context: Context, flags: Flags, hasTail: boolean): Promise<void> {
  const isSearch = (flags.grep ?? flags.until) !== undefined;
  const isLive = flags.follow === undefined && !isSearch && context.stdout.isTTY === true;
  const tail = isLive && !hasTail && flags.since === undefined ? RECENT_LINES : flags.tail;
  const stack = await stackOf(context, flags);
  const { showStackLogs } = await import("./service/logs.ts");
  await showStackLogs(context, stack, { ...flags, ...LABELS, follow: flags.follow ?? isLive, tail });
}

async function stackOf(context: Context, flags: StackFlag): Promise<string> {
  const { stack } = nameRequest(context, "", flags);
  if (stack !== undefined) return stack;
  const project = await projectHere(context);
  if (project === undefined)
    throw invalid("this directory has no Compose project: name a service or container, or a stack with -p");
  await checkOwnStack(context, project);
  return project.name;
}
