// `tsswarm service scale`: sets the number of replicas of one or more services.

import { invalid } from "../../../proto/base/errors.ts";
import { UINT32_MAX } from "../../../proto/base/integer.ts";
import { labeled } from "../../../proto/base/warning.ts";
import type { ConvergeRequest } from "../../client/operations/service/progress/tracker.ts";
import { type ScaleRequest, scaleService } from "../../client/operations/service/scale.ts";
import { convergeService } from "../../client/operations/service/converge.ts";
import { convergeTarget } from "../../client/operations/service/change.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, failureText, inform, print, warn } from "../context.ts";
import { parseIntegerFlag } from "../options.ts";
import { endsCommand } from "../refs.ts";
import { showProgress } from "./progress.ts";

/** Parses "web=3". Throws InvalidArgument. */
function parseScale(text: string): ScaleRequest {
  const at = text.indexOf("=");
  if (at <= 0) throw invalid(`invalid scale specifier '${text}': it must be SERVICE=REPLICAS`);
  const ref = text.slice(0, at);
  const flag = `the replicas of ${ref}`;
  return { ref, replicas: parseIntegerFlag(text.slice(at + 1), { flag, min: 0, max: UINT32_MAX }) };
}

/** If one service cannot be scaled, the others are still scaled. */
export async function scaleServices(
  context: Context,
  pairs: readonly string[],
  options: { readonly detach?: boolean; readonly yes?: boolean },
): Promise<void> {
  const confirm = confirmUnless(context, options.yes);
  const scaled: ConvergeRequest[] = [];
  for (const { ref, replicas } of pairs.map(parseScale)) {
    try {
      const service = await scaleService(context, { ref, replicas, confirm, detach: true }, (event) => {
        if (event.kind === "warning") warn(context, labeled(event.message, ref));
      });
      print(context, `${ref} scaled to ${replicas}`);
      scaled.push(convergeTarget(service));
    } catch (error) {
      if (endsCommand(error)) throw error;
      inform(context, `${ref}: ${failureText(error)}`);
      context.exit(1);
    }
  }
  if (options.detach === true) return;
  for (const service of scaled) await showProgress(context, {}, (on) => convergeService(context, service, on));
}
