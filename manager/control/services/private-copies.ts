// Protects the writable files that `up` of 0.4.0 copied for each task, on nodes that still run 0.4.0. Those delete the
// copy with the task instead of moving it to a volume, so commands that would stop the task are rejected.

import { preconditionError } from "../../../proto/base/errors.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isPrivateCopy } from "../../../proto/model/image/project-files.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedServiceSpec,
  NormalizedTask,
} from "../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { isCurrentVersion } from "../../../proto/model/task/version.ts";
import { declaredCopy } from "../../../proto/model/volume/kept-copies.ts";
import { liveService } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";

/** Nodes keep the copies from this level on. Until the cluster has it, it works as the preceding release did. */
const FILE_VOLUME_LEVEL = 5;
const FIX = "first upgrade the task's node, which then keeps it";

export interface PrivateCopy {
  readonly task: NormalizedTask;
  readonly target: string;
}

/** Those of the tasks that still run on such a node. A job's are lost at the end of each run anyway. */
export function privateCopiesOf(view: ReadTx, tasks: readonly NormalizedTask[]): readonly PrivateCopy[] {
  return tasks.flatMap((task) => {
    const mounts = task.spec.container.mounts.filter(isPrivateCopy);
    if (mounts.length === 0 || task.status.state !== TaskState.RUNNING || !wantsToRun(task.desiredState)) return [];
    if (levelOfVersion(view.nodes.get(task.nodeId)?.description.engineVersion ?? "") >= FILE_VOLUME_LEVEL) return [];
    const service = liveService(view, task.serviceId);
    return service === undefined || isJob(service.spec) ? [] : mounts.map(({ target }) => ({ task, target }));
  });
}

export function lossText({ target, task }: PrivateCopy): string {
  return `what service ${task.serviceName} has written to ${target} is lost with its task`;
}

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

/** Throws FailedPrecondition if the change begins a drain that is not forced. */
export function checkDrainKeepsCopies(
  view: ReadTx,
  { after, before }: Readonly<Record<"after" | "before", NormalizedNode>>,
): void {
  const isDrained = ({ spec }: NormalizedNode): boolean => spec.availability === NodeSpec_Availability.DRAIN;
  if (!isDrained(after) || isDrained(before) || after.spec.drainForce || isDown(before)) return;
  const [lost] = isMigrated(view, FILE_VOLUME_LEVEL) ? privateCopiesOf(view, view.tasks.byNode(before.id)) : [];
  if (lost !== undefined)
    throw preconditionError(
      `cannot drain node ${nodeName(before)}, because ${lossText(lost)}: ${FIX}; or discard it with "tsswarm node drain --force"`,
    );
}
