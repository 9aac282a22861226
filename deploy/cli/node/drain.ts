// `tsswarm node drain`: takes nodes out of service, or prints a plan for doing so.

import { invalid } from "../../../proto/base/errors.ts";
import {
  type DrainProgress,
  type DrainRequest,
  drainLines,
  drainNodes,
  planDrain,
} from "../../client/operations/node/drain.ts";
import { withNodeNames } from "../../client/operations/service/plan.ts";
import { type Context, print } from "../context.ts";
import { leaveInBackground, printing } from "../progress.ts";
import { Screen } from "../screen.ts";
import { printPlan } from "../service/plan.ts";
import { moveScreen } from "../volume/move.ts";
import { movePlanText } from "../../client/operations/volume/move-text.ts";

type Options = Omit<DrainRequest, "refs"> & { readonly plan?: boolean };

export async function drain(context: Context, refs: readonly string[], options: Options): Promise<void> {
  if (options.plan === true) {
    if (options.wait === true) throw invalid("--plan and --wait cannot be used together");
    const plan = await planDrain(context, { ...options, refs });
    if (plan.moves !== undefined && plan.moves.volumes.length > 0) print(context, movePlanText(plan.moves));
    printPlan(context, await withNodeNames(context, plan));
    return;
  }
  const screen = new Screen(context);
  const showMoves = moveScreen(context);
  let accepted = 0;
  const show = printing<DrainProgress>(context, (event) => {
    if (event.kind === "moves") showMoves(event);
    else if (event.kind === "tasks") screen.show(drainLines(event));
    else if (event.kind === "router-delay") print(context, drainLines(event).join("\n"));
    else {
      accepted += 1;
      print(context, event.ref);
    }
  });
  await drainNodes(context, { ...options, refs }, show).catch((error: unknown) => {
    if (accepted < refs.length) throw error;
    leaveInBackground(context, error, `Use \`tsswarm node ps ${refs.join(" ")}\` to check progress.`);
  });
}
