// Until an upgrade is finished, the records of host paths cannot be stored, and only a service's tasks show where its
// data is. The last one therefore outlives scaling down and the limits of task history, and gives the path its home
// afterwards.

import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { isHostPath } from "../../../../proto/model/volume/host-path.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { hasStarted, usesOf } from "../uses.ts";

/** Whether deleting the task would lose the home of a host path. */
export function isOnlyRecord(tx: ReadTx, task: NormalizedTask): boolean {
  return pathsRecordedBy(tx, task).length > 0;
}

/** The host paths whose homes are known only from this task. */
export function pathsRecordedBy(tx: ReadTx, task: NormalizedTask): readonly string[] {
  const service = task.spec.container.mounts.length === 0 ? undefined : liveService(tx, task.serviceId);
  if (service === undefined || tx.nodes.get(task.nodeId) === undefined) return [];
  return usesOf(service, task).flatMap(({ isOwner, name }) =>
    isOwner && isOnlyRecordOf(tx, { service, task }, name) ? name : [],
  );
}

interface Writer {
  readonly service: NormalizedService;
  readonly task: NormalizedTask;
}

function isOnlyRecordOf(tx: ReadTx, { service, task }: Writer, path: string): boolean {
  if (!isHostPath(path) || !hasStarted(task) || tx.volumes.get(copyId({ name: path, nodeId: task.nodeId })))
    return false;
  return !writersOf(tx, service, path).some((other) =>
    other.slot === task.slot ? other.generation > task.generation : wantsToRun(other.desiredState),
  );
}

/**
 * Whether the path's home can be derived from the task, even if it no longer runs. It cannot if several slots have
 * written to the path.
 */
export function isLastWriter(tx: ReadTx, { service, task }: Writer, path: string): boolean {
  return (
    isOnlyRecordOf(tx, { service, task }, path) && writersOf(tx, service, path).every(({ slot }) => slot === task.slot)
  );
}

/** The started tasks of all slots that use the path. */
export function writersOf(tx: ReadTx, service: NormalizedService, path: string): readonly NormalizedTask[] {
  return tx.tasks
    .byService(service.id)
    .filter((task) => hasStarted(task) && usesOf(service, task).some(({ name }) => name === path));
}
