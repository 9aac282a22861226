// `tsswarm service update`.

import { invalid } from "../../../proto/base/errors.ts";
import { CONTAINER } from "../../../proto/fields/container.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { splitWords } from "../../../proto/parse/words.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import { type UpdateRequest, planUpdateService, updateService } from "../../client/operations/service/update.ts";
import { rollbackService } from "../../client/operations/service/rollback.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, print, warn } from "../context.ts";
import { parseCanary } from "../../../proto/fields/text-forms.ts";
import type { FlagValues } from "./flags/types.ts";
import { withSupportedLogs } from "./flags/container.ts";
import { withNetworkIds } from "./flags/network.ts";
import { applyFlags } from "./flags/flags.ts";
import { applyListFlags, missingRemovals } from "./flags/list-flags.ts";
import { withRunResult } from "./job-run.ts";
import { changeOptions } from "./options.ts";
import { printPlan } from "./plan.ts";
import { showProgress } from "./progress.ts";

/** The flags that may be combined with --rollback, because they do not change the spec. */
const WITH_ROLLBACK: readonly string[] = ["rollback", "detach", "quiet", "yes"];

/** How much of its log a forced run of a job shows. */
const RUN_LINES = "20";

/** Applies the flags to the spec, except --image and --force. Pure. Throws InvalidArgument. */
export function updatedSpec(
  spec: NormalizedServiceSpec,
  given: FlagValues,
  shell: Context["env"],
): NormalizedServiceSpec {
  const changed = applyListFlags(applyFlags(spec, given), given, shell);
  const { args } = given;
  return typeof args === "string" ? CONTAINER.set(changed, { args: splitWords(args) }) : changed;
}

export async function runUpdate(context: Context, ref: string, requested: FlagValues): Promise<void> {
  const given = await withNetworkIds(context, requested);
  const { force, image, plan, quiet, rollback, yes } = given;
  if (rollback === true && Object.keys(given).some((name) => !WITH_ROLLBACK.includes(name)))
    throw invalid("other flags may not be combined with --rollback");
  let shown: readonly string[] = [];
  const request: UpdateRequest = {
    ...changeOptions(context, given),
    ...requestedCanary(given),
    ref,
    image: typeof image === "string" ? image : undefined,
    force: force === true,
    confirm: confirmUnless(context, yes === true),
    edit: (before) => {
      const { spec, warnings: ignored } = withSupportedLogs(updatedSpec(before, given, context.env), given);
      const warnings = [...ignored, ...missingRemovals(before, given)];
      for (const warning of warnings) if (!shown.includes(warning)) warn(context, warning);
      shown = warnings;
      return spec;
    },
  };
  const display = { name: ref, detach: request.detach === true, tail: RUN_LINES, quiet: quiet === true };
  await withRunResult(context, display, async (runOptions) => {
    let startsRun = false;
    await showProgress(context, { ref, quiet: quiet === true }, async (onProgress) => {
      if (plan === true) printPlan(context, await planUpdateService(context, request, onProgress));
      else if (rollback === true) await rollbackService(context, request, onProgress);
      else
        await updateService(context, { ...request, ...runOptions }, (event) => {
          if (event.kind === "accepted") startsRun = force === true && isJob(event.service.spec);
          onProgress(event);
        });
    });
    return startsRun;
  });
  if (plan === true && request.trafficCanary !== undefined)
    print(context, "These are the tasks during the canary. If it is promoted, the others are replaced too.");
}

function requestedCanary(given: FlagValues): Pick<UpdateRequest, "canary" | "trafficCanary"> {
  const { canary, canaryDuration, canaryTraffic } = given;
  const tasks = typeof canary === "string" ? { canary: parseCanary(canary) } : {};
  if (typeof canaryTraffic !== "string") {
    if (canaryDuration === undefined) return tasks;
    throw invalid("--canary-duration needs --canary-traffic, such as --canary-traffic 5%");
  }
  const trafficCanary = {
    share: parseShare(canaryTraffic),
    durationMs: typeof canaryDuration === "string" ? parseDuration(canaryDuration) : undefined,
  };
  return { ...tasks, trafficCanary };
}

/** The percent sign is required, because "0.5" could mean half or half a percent. */
function parseShare(text: string): number {
  if (/^\d+(\.\d+)?%$/.test(text)) return Number.parseFloat(text) / 100;
  throw invalid(`invalid --canary-traffic "${text}": it must be a percentage, such as 5%`);
}
