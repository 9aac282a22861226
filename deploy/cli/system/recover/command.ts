// `tsswarm system restore --rebuild`: turns the flags into a request, and asks for confirmation.

import type { Command } from "commander";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { parseDuration } from "../../../../proto/base/units.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { recoverCluster } from "../../../client/operations/system/recover.ts";
import { confirmed } from "../../confirm.ts";
import { type Context, print } from "../../context.ts";
import { collect, validatedBy } from "../../options.ts";
import { type SourceOptions, readSource } from "../restore-repository.ts";
import { printingRecovery } from "./print.ts";

export interface RebuildOptions extends SourceOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly timeout?: string;
  readonly skip?: readonly string[];
  readonly rehearse?: boolean;
  readonly force?: boolean;
  readonly detach?: boolean;
}

export function addRebuildFlags(command: Command): Command {
  return command
    .option("--rebuild", "If every node is lost: also restore the volumes and wait for the services, or continue that")
    .option("--rehearse", "If nothing is lost: rebuild a copy that leaves the cluster and the repository alone")
    .option("--skip <list>", "With --rebuild, give this volume up, so that its tasks start with an empty one", collect)
    .option("-f, --force", "With --rebuild, do not prompt for confirmation")
    .option("-d, --detach", "With --rebuild, exit once nodes can join")
    .option(
      "--timeout <duration>",
      "With --rebuild, stop waiting after this long without progress (default 1h)",
      validatedBy(parseDuration),
    );
}

export async function rebuild(context: Context, options: RebuildOptions): Promise<void> {
  const { advertiseAddr, backup, detach, force, from, listenAddr, rehearse, skip, timeout } = options;
  const source = from === undefined ? { backupRef: backup } : await readSource(context, options);
  const request = {
    ...source,
    advertiseAddr,
    listenAddr,
    rehearse,
    skip,
    detach,
    timeoutMs: timeout === undefined ? undefined : parseDuration(timeout),
    confirm: (question: WarningText) => (force === true ? Promise.resolve() : confirm(context, question)),
  };
  await recoverCluster(context, request, printingRecovery(context));
  if (detach !== true) print(context, "The recovery is complete.");
}

async function confirm(context: Context, question: WarningText): Promise<void> {
  if (context.stdin.isTTY !== true)
    throw preconditionError("nothing was changed, because there is no terminal to confirm this: add --force");
  if (!(await confirmed(context, question)))
    throw preconditionError("the recovery was declined, and nothing was changed");
}
