// The conditions around one node's reboot: whether it is possible, what it must wait for, and what must recover.

import type { Reboot_Service } from "../../../../proto/gen/maintenance.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask } from "../../../../proto/model/objects.ts";
import { taskCounts } from "../../../../proto/model/service/counts.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import { isFinished } from "../../../../proto/model/volume/jobs.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { mayRun } from "../../../mechanisms/volumes/writers.ts";
import { isLease } from "../../../mechanisms/volumes/failover/leases.ts";
import { type Operations, blockersOf, describeWait } from "../../../operations/blockers.ts";
import { subject } from "../../../operations/source.ts";

/** A task that follows quick failures counts as crashing until it has run this long. */
const STABLE_MS = 60_000;

export function whyUnable(node: NormalizedNode): string | undefined {
  const { host } = node;
  if (isDown(node)) return "it is down: bring it back, or remove it";
  if (host === undefined) return "it has not reported its host yet: try again";
  if (!host.hasSystemd) return 'systemd does not start its daemon: run "systemctl enable --now tsswarmd" there';
  if (host.needsUnlock) return "it would wait for its unlock key: give it a systemd credential, or reboot it by hand";
  return undefined;
}

export function isAway({ description, status }: NormalizedNode): boolean {
  return status.state !== NodeStatus_State.READY || description.shuttingDown;
}

/** Names work that the reboot would interrupt, or a change that makes a prediction unreliable. */
export function whyBusy(operations: Operations, tx: ReadTx, rebooted: NormalizedNode): string | undefined {
  const { id } = rebooted;
  const unsettled = tx.nodes
    .all()
    .find((node) => isAway(node) && !isDown(node) && tx.tasks.byNode(node.id).some(mayRun));
  if (unsettled !== undefined) return `node ${nodeName(unsettled)} is not ready`;
  const job = tx.tasks.byNode(id).find((task) => task.jobIteration > 0 && mayRun(task));
  if (job !== undefined) return `job ${job.serviceName} is running`;
  const start = { kind: "reboot", subject: subject("node", nodeName(rebooted)), overrides: ["reboot"] } as const;
  const [blocker] = blockersOf(operations, tx, start);
  if (blocker !== undefined) return describeWait(blocker);
  // Short jobs, such as the removal of a copy, belong to no long operation.
  const work = tx.volumeJobs
    .all()
    .filter((each) => each.work?.$case !== "replicate" && !isLease(each))
    .find((each) => [each.nodeId, each.peerNodeId].includes(id) && !isFinished(each));
  return work && `an operation on volume ${work.volume} is in progress`;
}

/** The services that run on the node. Tasks that already crash do not count, so that they cannot stop the reboot. */
export function servicesToRecover(tx: WriteTx, nodeId: string): readonly Reboot_Service[] {
  const isStable = (task: NormalizedTask): boolean =>
    isServing(task) && (task.quickFailures === 0 || tx.atMs - task.runningAtMs >= STABLE_MS);
  const ids = new Set(tx.tasks.byNode(nodeId).flatMap((task) => (isStable(task) ? task.serviceId : [])));
  return [...ids].flatMap((id) => {
    const service = tx.services.get(id);
    if (service === undefined || isJob(service.spec)) return [];
    return { id, tasks: taskCounts(service, tx.tasks.byService(id).filter(isStable), tx.nodes).runningTasks };
  });
}

export function whyNotRecovered(tx: ReadTx, services: readonly Reboot_Service[]): string | undefined {
  for (const { id, tasks } of services) {
    const service = tx.services.get(id);
    if (service === undefined || service.pendingDelete) continue;
    const { desiredTasks, runningTasks } = taskCounts(service, tx.tasks.byService(id), tx.nodes);
    if (runningTasks < Math.min(tasks, desiredTasks)) return `service ${service.spec.name} has not recovered`;
  }
  return undefined;
}
