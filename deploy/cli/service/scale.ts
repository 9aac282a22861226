// `tsswarm service scale`: sets the number of replicas of one or more services.

import { invalid } from "../../../proto/base/errors.ts";
import { UINT32_MAX } from "../../../proto/base/integer.ts";
import { labeled } from "../../../proto/base/warning.ts";
import { type Change, convergeChange } from "../../client/operations/service/change.ts";
import { type ScaleRequest, storeScale } from "../../client/operations/service/scale.ts";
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
  const { detach } = options;
  const attempt = (ref: string, action: () => Promise<void>): Promise<void> =>
    action().catch((error: unknown) => {
      if (endsCommand(error)) throw error;
      inform(context, `${ref}: ${failureText(error, context.now())}`);
      context.exit(1);
    });
  const scaled: (readonly [ref: string, change: Change])[] = [];
  for (const { ref, replicas } of pairs.map(parseScale))
    await attempt(ref, async () => {
      const change = await storeScale(context, { ref, replicas, confirm, detach });
      for (const warning of change.warnings) warn(context, labeled(warning, ref));
      print(context, `${ref} scaled to ${replicas}`);
      scaled.push([ref, change]);
    });
  if (detach === true) return;
  for (const [ref, change] of scaled)
    await attempt(ref, () => showProgress(context, {}, (on) => convergeChange(context, change, on)));
}
