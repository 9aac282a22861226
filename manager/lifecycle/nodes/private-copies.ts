// Rejects the commands that would stop a task whose private copy of a file is on a node of 0.4.0, which deletes it
// (manager/mechanisms/volumes/private-copies.ts).

import { preconditionError } from "../../../proto/base/errors.ts";
import { isPrivateCopy } from "../../../proto/model/image/project-files.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedServiceSpec,
  NormalizedTask,
} from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isCurrentVersion } from "../../../proto/model/task/version.ts";
import { declaredCopy } from "../../../proto/model/volume/kept-copies.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { FILE_VOLUME_LEVEL, isDrained, lossText, privateCopiesOf } from "../../mechanisms/volumes/private-copies.ts";

const FIX = "first upgrade the task's node, which then keeps it";

/** Throws FailedPrecondition. An update that removes the mount gives the file up. */
export function checkUpdateKeepsCopies(view: ReadTx, before: NormalizedService, spec: NormalizedServiceSpec): void {
  const targets = spec.task.container.mounts
    .map(declaredCopy)
    .filter(isPrivateCopy)
    .map(({ target }) => target);
  if (targets.length === 0 || !isMigrated(view, FILE_VOLUME_LEVEL)) return;
  const after = { ...before, spec, specVersion: before.specVersion + 1 };
  const stays = (task: NormalizedTask, service: NormalizedService): boolean => {
    const node = view.nodes.get(task.nodeId);
    return node !== undefined && isCurrentVersion(task, service) && meetsPlacement(node, service.spec.task.placement);
  };
  const shrinks = (replicasOf(spec) ?? 0) < (replicasOf(before.spec) ?? 0);
  const lost = privateCopiesOf(view, view.tasks.byService(before.id)).find(
    ({ target, task }) => targets.includes(target) && (shrinks || (stays(task, before) && !stays(task, after))),
  );
  if (lost !== undefined) throw preconditionError(`cannot update the service, because ${lossText(lost)}: ${FIX}`);
}

/** Throws FailedPrecondition. Call it before a change that replaces all tasks of these services. */
export function checkRestartKeepsCopies(view: ReadTx, serviceIds: readonly string[]): void {
  if (!isMigrated(view, FILE_VOLUME_LEVEL)) return;
  const [lost] = serviceIds.flatMap((id) => privateCopiesOf(view, view.tasks.byService(id)));
  if (lost !== undefined) throw preconditionError(`cannot update the service, because ${lossText(lost)}: ${FIX}`);
}

/** Throws FailedPrecondition if the node's new labels would exclude such a task. */
export function checkNodeKeepsCopies(
  view: ReadTx,
  { after, before }: Readonly<Record<"after" | "before", NormalizedNode>>,
): void {
  if (!isMigrated(view, FILE_VOLUME_LEVEL) || isDown(before) || isDrained(after)) return;
  const lost = privateCopiesOf(view, view.tasks.byNode(before.id)).find(
    ({ task }) => meetsPlacement(before, task.spec.placement) && !meetsPlacement(after, task.spec.placement),
  );
  if (lost !== undefined)
    throw preconditionError(`cannot update node ${nodeName(before)}, because ${lossText(lost)}: ${FIX}`);
}

/** Throws FailedPrecondition if the change begins a drain that is not forced. */
export function checkDrainKeepsCopies(
  view: ReadTx,
  { after, before }: Readonly<Record<"after" | "before", NormalizedNode>>,
): void {
  if (!isDrained(after) || isDrained(before) || after.spec.drainForce || isDown(before)) return;
  const [lost] = isMigrated(view, FILE_VOLUME_LEVEL) ? privateCopiesOf(view, view.tasks.byNode(before.id)) : [];
  if (lost !== undefined)
    throw preconditionError(
      `cannot drain node ${nodeName(before)}, because ${lossText(lost)}: ${FIX}; or discard it with "tsswarm node drain --force"`,
    );
}
