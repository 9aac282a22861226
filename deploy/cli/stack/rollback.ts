// `tsswarm rollback`: returns a stack to an earlier release.

import type { Command } from "commander";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { splitCommas } from "../../../proto/model/image/build-job.ts";
import {
  type StackRollbackPlan,
  type StackRollbackRequest,
  planRollbackStack,
  rollbackStack,
} from "../../client/operations/release/rollback.ts";
import { planLines, planSummary } from "../../client/operations/stack/report.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { collect } from "../options.ts";
import { addReleaseOptions, releaseNumberOf } from "./deploy-flags.ts";
import type { DeployFlags } from "./deploy.ts";
import { type StackFlag, addStackFlag, selectStack } from "./here.ts";
import { showDeployment } from "./progress.ts";
import { addConfirmOption } from "../protected-stacks.ts";
import { dataLossText } from "../../client/operations/release/data.ts";

type Flags = DeployFlags &
  StackFlag &
  Pick<StackRollbackRequest, "before" | "keep" | "to" | "withData" | "withSecrets" | "withVariables">;

export function addRollback(command: Command, context: Context): void {
  addConfirmOption(command, context);
  addReleaseOptions(addStackFlag(command))
    .option("--before <uint>", "With --with-data, restore the data from just before this release", releaseNumberOf)
    .option("--ignore <list>", 'Use "unavailable" to roll back beside services that are down', collect)
    .option("--keep <list>", "Keep the current files of a writable bind", collect)
    .option("--to <uint>", "Release to restore (default: the last earlier one that succeeded)", releaseNumberOf)
    .option("--with-data", "Also restore the volumes that have a size, which loses later writes")
    .option("--with-secrets", "Also restore the secrets that the release had")
    .option("--with-variables", "Also restore the stored variables that the release had")
    .argument("[stack]")
    .action(async (stack: string | undefined, flags: Flags) => {
      const request = {
        ...flags,
        ...(await selectStack(context, flags, stack)),
        ignore: splitCommas(flags.ignore),
        timeoutMs: flags.timeout,
        confirm: confirmUnless(context, flags.yes),
      };
      const show = ({ data, steps, to }: StackRollbackPlan): void => {
        const summary = `${planSummary(steps)}${flags.plan === true ? " Nothing was changed." : ""}`;
        // Without --plan, the question names them.
        const losses = data === undefined || flags.plan !== true ? [] : [dataLossText(data, context.now()), ""];
        const lines = [
          `Rollback of stack ${request.name} to release ${to}:`,
          ...planLines(steps),
          "",
          ...losses,
          summary,
        ];
        if (flags.plan === true || flags.quiet !== true) print(context, sanitizeText(lines.join("\n")));
      };
      await showDeployment(
        context,
        async (on) =>
          flags.plan === true
            ? show(await planRollbackStack(context, request, on))
            : rollbackStack(context, request, (event) => (event.kind === "rollback-planned" ? show(event) : on(event))),
        flags.quiet,
      );
    });
}
