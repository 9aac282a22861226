// Checks that two services never write to the same data on a node. Any workload whose services do not share data on
// purpose can call it after each commit.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { mountSourceForSlot } from "../../../proto/model/volume/storage.ts";

/** `stateOf` gives a task's real state. Returns the violation, if any. */
export function secondWriter(view: ReadTx, stateOf: (task: NormalizedTask) => TaskState): string | undefined {
  const writers = new Map<string, NormalizedTask>();
  for (const task of view.tasks.all())
    for (const mount of task.spec.container.mounts) {
      if (mount.readOnly || mount.volumeShared === true || mount.source === "" || task.jobIteration > 0) continue;
      if (stateOf(task) !== TaskState.STARTING && stateOf(task) !== TaskState.RUNNING) continue;
      const data = `${mountSourceForSlot(mount, task)} on ${task.nodeId}`;
      const other = writers.get(data) ?? task;
      if (other.serviceId !== task.serviceId)
        return `two writers: ${other.serviceName} (${other.id}) and ${task.serviceName} (${task.id}) write to ${data}`;
      writers.set(data, task);
    }
  return undefined;
}
