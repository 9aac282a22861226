// Service and node metrics, computed from the store on each scrape.

import type { Clock } from "../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { type MetricFamily, type MetricPoint, gauge } from "../../../proto/model/monitoring/metrics.ts";
import { modeOf } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { TaskState, taskStateName } from "../../../proto/model/task/state.ts";
import { serviceWithCounts } from "../../lifecycle/services/counts.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Number of services and tasks to count before yielding to the event loop. */
const OBJECTS_PER_SLICE = 5_000;

export async function serviceFamilies(view: ReadTx, clock: Clock, signal: AbortSignal): Promise<MetricFamily[]> {
  const desired: MetricPoint[] = [];
  const running: MetricPoint[] = [];
  const states: MetricPoint[] = [];
  let counted = 0;
  for (const service of view.services.all()) {
    // A new service may already be using the name.
    if (service.pendingDelete) continue;
    const { spec } = service;
    const labels = { service: spec.name, stack: spec.labels[STACK_LABEL] ?? "", mode: modeOf(spec) };
    const { desiredTasks, runningTasks } = serviceWithCounts(view, service);
    desired.push({ labels, value: desiredTasks });
    running.push({ labels, value: runningTasks });
    const tasks = view.tasks.byService(service.id);
    const counts = new Map<TaskState, number>([[TaskState.RUNNING, 0]]);
    for (const { status } of tasks) counts.set(status.state, (counts.get(status.state) ?? 0) + 1);
    for (const [state, value] of counts) states.push({ labels: { ...labels, state: taskStateName(state) }, value });
    counted += 1 + tasks.length;
    if (counted < OBJECTS_PER_SLICE) continue;
    counted = 0;
    await clock.sleep(0, signal);
  }
  return [
    gauge("tsswarm_service_desired_replicas", "Desired number of replicas of a service.", desired),
    gauge("tsswarm_service_running_replicas", "Running replicas on nodes that are not down.", running),
    gauge("tsswarm_service_tasks", "Tasks by state, including retained finished tasks.", states),
  ];
}

/** Reports every label combination, so that "no node is down" is 0 instead of a missing series. */
export function nodeFamily(view: ReadTx): MetricFamily {
  const groups = Map.groupBy(view.nodes.all(), (node) => `${node.role} ${node.status.state} ${node.spec.availability}`);
  const points: MetricPoint[] = [];
  for (const role of named(NodeRole))
    for (const state of named(NodeStatus_State))
      for (const availability of named(NodeSpec_Availability))
        points.push({
          labels: { role: role.name, state: state.name, availability: availability.name },
          value: groups.get(`${role.value} ${state.value} ${availability.value}`)?.length ?? 0,
        });
  return gauge("tsswarm_nodes", "Number of nodes in the cluster.", points);
}

function named(values: Readonly<Record<string, number>>): readonly { readonly name: string; readonly value: number }[] {
  return Object.entries(values).map(([name, value]) => ({ name: name.toLowerCase(), value }));
}
