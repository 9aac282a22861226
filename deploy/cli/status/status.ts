// `tsswarm status`.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { clusterStatus } from "../../client/queries/status/status.ts";
import { type Context, print } from "../context.ts";
import { type StackFlag, addStackFlag, projectHere, selectStack } from "../stack/here.ts";
import { statusScreen } from "./screen.ts";

interface Flags extends StackFlag {
  readonly all?: boolean;
  readonly format?: string;
  readonly trunc: boolean;
}

const EXIT_CODES = { ok: 0, unknown: 1, attention: 2 } as const;

export function addStatus(command: Command, context: Context): void {
  addStackFlag(command.option("-a, --all", "Show the whole cluster, also in a project's directory"))
    .option("--format <string>", 'Use "json" to print everything as one object')
    .option("--no-trunc", "Show every row and URL")
    .argument("[stack]")
    .action(async (stack: string | undefined, flags: Flags) => {
      if ((flags.format ?? "json") !== "json") throw invalid('invalid --format: the only format is "json"');
      const name = await selected(context, flags, stack);
      const status = await clusterStatus(context, { name });
      const options = { name, nowMs: context.now(), isFolded: flags.trunc };
      print(context, flags.format === "json" ? JSON.stringify(status) : statusScreen(status, options));
      context.exit(EXIT_CODES[status.health]);
    });
}

async function selected(context: Context, flags: Flags, typed: string | undefined): Promise<string | undefined> {
  if ((typed ?? flags.projectName) === undefined)
    return flags.all === true ? undefined : (await projectHere(context))?.name;
  if (flags.all === true) throw invalid("--all shows every stack: leave it out, or do not name a stack");
  return (await selectStack(context, flags, typed)).name;
}
