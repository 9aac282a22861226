// Says how to stop a task that is using a volume, in the way that its service accepts.

import { printAutoscale } from "../../../proto/fields/autoscale.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function stopAdvice(tx: ReadTx, task: NormalizedTask): string {
  const spec = liveService(tx, task.serviceId)?.spec;
  const what = `task ${taskName(task)}`;
  if (spec === undefined || isJob(spec) || !wantsToRun(task.desiredState)) return `wait until ${what} has exited`;
  const byUpdate = ({ start, stop }: { readonly start: string; readonly stop: string }): string =>
    `stop ${what} with "tsswarm service update ${stop} ${spec.name}", and start it afterwards with "tsswarm service update ${start} ${spec.name}"`;
  const elsewhere = `node.id!=${task.nodeId}`;
  if (isGlobal(spec))
    return byUpdate({ stop: `--detach --constraint-add ${elsewhere}`, start: `--constraint-rm ${elsewhere}` });
  if (spec.autoscale !== undefined)
    return byUpdate({ stop: "--autoscale none --replicas 0", start: `--autoscale ${printAutoscale(spec.autoscale)}` });
  return `stop ${what} with "tsswarm service scale ${spec.name}=0"`;
}
