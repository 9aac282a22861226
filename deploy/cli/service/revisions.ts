// The subcommands of `tsswarm service` that work with revisions: history, diff and rollback.

import type { Command } from "commander";
import { rollbackService } from "../../client/operations/service/rollback.ts";
import type { Context } from "../context.ts";
import type { ListOptions } from "../format/list.ts";
import { FORMAT_HELP, parseIntegerFlag } from "../options.ts";
import { serviceDiff, serviceHistory } from "./history.ts";
import { addDetachFlag, addQuietFlag } from "./options.ts";
import { showProgress } from "./progress.ts";

export function addRevisions(command: Command, context: Context): void {
  command
    .command("history")
    .description("Show the revision history of a service")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display revision numbers")
    .argument("<service>")
    .action((ref: string, options: ListOptions) => serviceHistory(context, ref, options));

  command
    .command("diff")
    .description("Show the differences between two revisions of a service (default: the last two)")
    .argument("<service>")
    .argument("[revision]")
    .argument("[revision2]")
    .action((ref: string, from: string | undefined, to: string | undefined) =>
      serviceDiff(
        context,
        ref,
        [from, to].filter((text) => text !== undefined),
      ),
    );

  addQuietFlag(addDetachFlag(command.command("rollback").description("Revert changes to a service's configuration")))
    .option("--to <uint>", "Revision to roll back to (default: the previous one)")
    .argument("<service>")
    .action((ref: string, { detach, quiet, to }: { to?: string; detach?: boolean; quiet?: boolean }) => {
      const revision = to === undefined ? 0 : parseIntegerFlag(to, { flag: "--to", min: 1, max: 4_294_967_295 });
      return showProgress(context, { ref, quiet }, (on) => rollbackService(context, { ref, revision, detach }, on));
    });
}
