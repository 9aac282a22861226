// Checks a move to a chosen node, which a user or a deploy requests.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { isOneOff } from "../../../../proto/model/service/one-off.ts";
import { volumesText } from "../../../../proto/model/volume/move.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyOn } from "../copies.ts";
import { checkVolumeStart } from "../operations/sources.ts";
import { explainLost } from "../remedies/remedies.ts";
import type { MoveGroup } from "./group.ts";
import { whyStuck } from "./source.ts";
import { whyUnfit } from "./target.ts";

/** `name` is the volume of the group that was requested. Throws FailedPrecondition. */
export function checkMove(
  tx: ReadTx,
  { group, name, target }: { readonly group: MoveGroup; readonly name: string; readonly target: NormalizedNode },
): void {
  for (const volume of group.volumes) checkVolumeStart(tx, { kind: "move", volume });
  const reason =
    explainLost(tx, copyOn(tx, group.source, name)) ??
    whyStuck(tx, group) ??
    whyInterrupts(group) ??
    whyUnfit(tx, group, target);
  if (reason !== undefined)
    throw preconditionError(`cannot move ${volumesText(group.volumes)} to ${nodeName(target)}: ${reason}`);
}

/**
 * A move stops the tasks that use the volume. Others start again afterwards, but a one-off command would stay half
 * done, so it blocks the move.
 */
function whyInterrupts({ members }: MoveGroup): string | undefined {
  const name = members.find(({ service }) => isOneOff(service.spec))?.service.spec.name;
  return name && `that would stop a one-off command: wait until it has exited, or run "tsswarm service rm ${name}"`;
}
