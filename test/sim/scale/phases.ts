// The life of a cluster in the scale simulation. The work of each phase is proportional to the cluster's size.

import assert from "node:assert/strict";
import { getHeapStatistics } from "node:v8";
import { defined } from "../../../proto/base/assert.ts";
import { Cluster } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability, type Placement, Placement_Strategy } from "../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeCluster } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { ScaleCluster } from "./cluster.ts";
import { type Measurement, Meter, formatMeasurement } from "./meter.ts";
import { nodeOf, overlayOf, serviceOf } from "./objects.ts";

export interface Size {
  readonly nodes: number;
  readonly tasks: number;
}

export interface Life {
  readonly phases: ReadonlyMap<string, Measurement>;
  /** The leader's live heap divided by its tasks, by the origin of its state. */
  readonly taskHeapBytes: ReadonlyMap<string, number>;
}

export const FIRST_LEADER = "first leader";
export const SPREAD_PHASE = "place: spread";
const REPLICAS = 30;
const SERVICES_PER_OVERLAY = 5;

/** Each gets a tenth of the tasks. The rest are spread and have only the reservations that all services have. */
const PLACEMENTS: Readonly<Record<string, Partial<Placement>>> = {
  constrained: { constraints: ["node.labels.zone!=z0", "node.platform.os==linux"] },
  "one per node": { maxReplicasPerNode: 1 },
  "by zone": { preferences: [{ spread: "node.labels.zone" }] },
  binpack: { strategy: Placement_Strategy.BINPACK },
};

export async function live({ nodes, tasks }: Size, print: (line: string) => void): Promise<Life> {
  print(`${nodes} nodes, ${tasks} tasks`);
  const baseBytes = liveHeapBytes();
  const meter = new Meter();
  const cluster = new ScaleCluster(meter);
  const life = { phases: new Map<string, Measurement>(), taskHeapBytes: new Map<string, number>() };
  const phase = async (name: string, count: number, work: () => unknown): Promise<void> => {
    const measurement = await meter.phase(count, work);
    life.phases.set(name, measurement);
    print(`  ${name.padEnd(28)}${formatMeasurement(measurement)}`);
  };
  const weigh = (name: string): void => {
    const bytes = liveHeapBytes() - baseBytes;
    life.taskHeapBytes.set(name, bytes / tasks);
    print(`  heap of the ${name}: ${megabytes(bytes)}`);
  };

  await cluster.write([cluster.newId()], (tx, id) => tx.clusters.create(normalizeCluster(Cluster.create({ id }))));
  await cluster.lead();
  await phase("register nodes", nodes, async () => {
    await cluster.write(range(nodes), (tx, index) => tx.nodes.create(nodeOf(cluster.newId(), index)));
    await cluster.rest();
  });
  const tenth = Math.floor(tasks / 10);
  const spread = tasks - tenth * Object.keys(PLACEMENTS).length;
  await phase(SPREAD_PHASE, spread, () => deploy(cluster, spread, {}));
  for (const [name, placement] of Object.entries(PLACEMENTS))
    await phase(`place: ${name}`, tenth, () => deploy(cluster, tenth, placement));
  assert.equal(countTasks(cluster, TaskState.ASSIGNED), tasks, "the nodes have room for all tasks");
  await phase("report running", tasks, () => cluster.settle());
  weigh(FIRST_LEADER);
  await phase("apply the log", tasks, () => cluster.replayLog());
  await phase("lead after the log", tasks, () => takeOver(cluster));
  weigh("leader from the log");
  await phase("save and load a snapshot", tasks, () => print(`  snapshot: ${megabytes(cluster.reloadSnapshot())}`));
  await phase("lead after the snapshot", tasks, () => takeOver(cluster));
  weigh("leader from a snapshot");
  const drained = cluster.view.nodes.all().slice(0, nodes / 10);
  const moved = drained.reduce((sum, { id }) => sum + cluster.view.tasks.byNode(id).length, 0);
  await phase("drain a tenth of the nodes", moved, () => drain(cluster, drained));
  assert.equal(countTasks(cluster, TaskState.RUNNING), tasks + 2, "all tasks run, including one of each later leader");
  await phase("halve the services", tasks / 2, () => halve(cluster));
  await phase("remove the services", tasks / 2, async () => {
    await cluster.write(cluster.view.services.all(), (tx, old) => tx.services.update({ ...old, pendingDelete: true }));
    await cluster.settle();
  });
  assert.equal(cluster.view.tasks.count(), 0);
  return life;
}

/** Creates services with this many tasks in total, and places the tasks. */
async function deploy(cluster: ScaleCluster, tasks: number, placement: Partial<Placement>): Promise<void> {
  let networkId = "";
  await cluster.write(range(Math.ceil(tasks / REPLICAS)), (tx, position) => {
    if (position % SERVICES_PER_OVERLAY === 0) {
      networkId = cluster.newId();
      tx.networks.create(overlayOf(networkId, tx.networks.count()));
    }
    const replicas = Math.min(REPLICAS, tasks - position * REPLICAS);
    tx.services.create(serviceOf(cluster.newId(), { index: tx.services.count(), replicas, networkId, placement }));
  });
  await cluster.rest();
}

/** The new leader places a task, because the scheduler reads the nodes' load only when it has work. */
async function takeOver(cluster: ScaleCluster): Promise<void> {
  await cluster.lead();
  await deploy(cluster, 1, {});
}

async function drain(cluster: ScaleCluster, nodes: readonly NormalizedNode[]): Promise<void> {
  await cluster.write(nodes, (tx, node) =>
    tx.nodes.update({ ...node, spec: { ...node.spec, availability: NodeSpec_Availability.DRAIN, drainForce: true } }),
  );
  await cluster.settle();
}

async function halve(cluster: ScaleCluster): Promise<void> {
  const mode = { $case: "replicated", value: { replicas: REPLICAS / 2 } } as const;
  await cluster.write(cluster.view.services.all(), (tx, old) =>
    tx.services.update({ ...old, spec: { ...old.spec, mode } }),
  );
  await cluster.settle();
}

function countTasks({ view }: ScaleCluster, state: TaskState): number {
  return view.tasks.all().filter(({ status }) => status.state === state).length;
}

function liveHeapBytes(): number {
  defined(globalThis.gc, "gc, which --expose-gc provides")();
  return getHeapStatistics().used_heap_size;
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

function range(length: number): readonly number[] {
  return Array.from({ length }, (_, index) => index);
}
