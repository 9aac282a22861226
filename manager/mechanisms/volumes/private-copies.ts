// Finds the writable files that `up` of 0.4.0 copied for each task, on nodes that still run 0.4.0. Those delete the
// copy with the task instead of moving it to a volume, so the leader does not stop such a task on its own.

import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isPrivateCopy } from "../../../proto/model/image/project-files.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { hasLostEncryption } from "../placement/encryption.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Nodes keep the copies from this level on. Until the cluster has it, it works as the preceding release did. */
export const FILE_VOLUME_LEVEL = 5;

export interface PrivateCopy {
  readonly task: NormalizedTask;
  readonly target: string;
}

/**
 * The private copies of the tasks that run on a node of 0.4.0. Jobs are left out, because they lose their copies at the
 * end of each run anyway.
 */
export function privateCopiesOf(view: ReadTx, tasks: readonly NormalizedTask[]): readonly PrivateCopy[] {
  return tasks.flatMap((task) => {
    const mounts = task.spec.container.mounts.filter(isPrivateCopy);
    if (mounts.length === 0 || task.status.state !== TaskState.RUNNING || !wantsToRun(task.desiredState)) return [];
    if (levelOfVersion(view.nodes.get(task.nodeId)?.description.engineVersion ?? "") >= FILE_VOLUME_LEVEL) return [];
    const service = liveService(view, task.serviceId);
    return service === undefined || isJob(service.spec) ? [] : mounts.map(({ target }) => ({ task, target }));
  });
}

/**
 * Whether the task stays on a node that no longer suits it, until that node is upgraded and can keep its private copy.
 * A drain does not hold it, because the copies are checked when the drain is requested.
 */
export function staysForCopy(view: ReadTx, task: NormalizedTask): boolean {
  const node = view.nodes.get(task.nodeId);
  if (node === undefined || isDown(node) || isDrained(node) || hasLostEncryption(view, task, node)) return false;
  return privateCopiesOf(view, [task]).length > 0;
}

export function isDrained({ spec }: NormalizedNode): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN;
}

export function lossText({ target, task }: PrivateCopy): string {
  return `what service ${task.serviceName} has written to ${target} is lost with its task`;
}
