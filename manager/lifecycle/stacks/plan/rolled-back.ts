// Finds the services to which a deploy would bring back a release that was rolled back, so that the user is asked.

import { Action, StepKind } from "../../../../proto/model/service/stack.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { revertedReleaseOf } from "../../services/rolled-back.ts";
import type { Draft } from "./draft.ts";

/** One line for each service. A rollback needs no question, because it names its release. */
export function returningReleases(view: ReadTx, { redeploy, steps, view: planned }: Draft): readonly string[] {
  if (redeploy?.isRollback === true || redeploy?.trashItemId !== undefined) return [];
  return steps.flatMap(({ step: { action, kind, name } }) => {
    const spec =
      kind === StepKind.SERVICE && action !== Action.KEEP ? liveServiceNamed(planned, name)?.spec : undefined;
    const reverted = spec && revertedReleaseOf(view, spec);
    return reverted === undefined ? [] : `service ${name} returns to release ${reverted.number}, which was rolled back`;
  });
}
