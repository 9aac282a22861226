// A fake three-node cluster for volume tests. After every run it checks that no two tasks can be running on the same
// data.

import assert from "node:assert/strict";
import { Cluster, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { ClusterSpec, Mount, Mount_Type, ServiceSpec, VolumePolicy } from "../../../proto/gen/specs.ts";
import { TunnelSupport } from "../../../proto/gen/tunnel.ts";
import { VolumeCopy } from "../../../proto/gen/volumes.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeCluster,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { isOnNode } from "../../../proto/model/volume/storage.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { LEVEL } from "../../../proto/model/levels.ts";

export const local = (source: string, more: Partial<Mount> = {}): Mount => ({
  ...Mount.create({ type: Mount_Type.VOLUME, source, target: `/${source.replace(/\W/g, "")}` }),
  ...more,
});
export const singleCopy = (source: string, more: Partial<Mount> = {}): Mount =>
  local(source, { volumeSingleCopy: true, ...more });
export const JOB: SpecOptions = { mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } };
export const NFS: Mount = local("share", { volumeOptions: { type: "nfs", device: ":/export" } });

export interface SpecOptions extends Partial<NormalizedServiceSpec> {
  readonly replicas?: number;
  readonly constraints?: readonly string[];
  readonly follows?: readonly string[];
  /** Reserved by each task. */
  readonly memoryBytes?: number;
}

export function specOf(name: string, mounts: readonly Mount[], options: SpecOptions = {}): NormalizedServiceSpec {
  const { replicas = 1, constraints = [], follows = [], memoryBytes = 0, ...rest } = options;
  const base = normalizeServiceSpec(ServiceSpec.create({ name, mode: { $case: "replicated", value: { replicas } } }));
  const container = { ...base.task.container, image: "db:1", mounts };
  const placement = { ...base.task.placement, constraints, follows };
  const reservations = { ...base.task.reservations, memoryBytes };
  return { ...base, task: { ...base.task, container, placement, reservations }, ...rest };
}

export class VolumeCluster extends FakeCluster {
  /** Names of services whose tasks may overlap. */
  readonly exempt: Set<string> = new Set();
  /** Ids of tasks whose node has been down. */
  readonly #lost = new Set<string>();

  constructor(policy: VolumePolicy | "upgraded" = VolumePolicy.WAIT) {
    super();
    const spec = ClusterSpec.create(policy === "upgraded" ? {} : { onVolumeUnavailable: policy });
    this.commit((tx) =>
      tx.clusters.create(normalizeCluster(Cluster.create({ id: "cluster", spec, migratedLevel: LEVEL }))),
    );
    for (const id of ["a", "b", "c"]) this.addNode(id);
    this.afterRun = () => this.#checkWriters();
  }

  /** Creates the service, lets the cluster settle, and returns the running task of its first slot. */
  start(name: string, mounts: readonly Mount[], options: SpecOptions = {}): NormalizedTask {
    this.createService(name, specOf(name, mounts, options));
    this.settle();
    return this.first(name);
  }

  first(serviceId: string): NormalizedTask {
    const [task] = this.running(serviceId);
    assert.ok(task, `a task of ${serviceId} runs: ${this.reasonOf(serviceId)}`);
    return task;
  }

  /** Returns why the service's pending task has no node. */
  reasonOf(serviceId: string): string {
    return this.wanted(serviceId).find(({ status }) => status.state < TaskState.ASSIGNED)?.status.error ?? "";
  }

  forceUpdate(id: string): void {
    this.updateService(id, (spec) => ({ ...spec, task: { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 } }));
  }

  /** Describes each copy of the volume, such as "a: db" or "b: stale". */
  copies(name: string): readonly string[] {
    return this.view.volumes
      .byName(name)
      .map(({ homeOf, nodeId, stale }) => `${nodeId}: ${stale ? "stale" : homeOf.join(" ")}`)
      .sort();
  }

  /** Adds a copy as if the node had reported it. */
  addCopy(name: string, nodeId: string, more: Partial<VolumeCopy> = {}): void {
    const copy = VolumeCopy.create({ id: `${nodeId}.${name}`, name, nodeId, hasData: true, reported: true });
    this.commit((tx) => tx.volumes.create(withMeta({ ...copy, ...more })));
  }

  /** Marks the node down. With `hostAnswers`, only its daemon is down. */
  lose(id: string, hostAnswers?: true): void {
    for (const task of this.view.tasks.byNode(id)) this.#lost.add(task.id);
    this.setState(id, NodeStatus_State.DOWN);
    this.changeNode(id, (node) => ({ ...node, status: { ...node.status, hostAnswers } }));
  }

  moveBehindNat(id: string): void {
    this.changeNode(id, (node) => ({
      ...node,
      description: { ...node.description, tunnel: TunnelSupport.create({ ownAddrs: ["192.168.1.2"] }) },
      status: { ...node.status, addr: "203.0.113.1" },
    }));
  }

  bringBack(id: string): void {
    this.changeNode(id, (node) => ({ ...node, status: { state: NodeStatus_State.READY, message: "", addr: "" } }));
  }

  #checkWriters(): void {
    const writers = new Set<string>();
    for (const task of this.view.tasks.all()) {
      const status = this.view.nodes.get(task.nodeId)?.status;
      const isOff = status?.state === NodeStatus_State.DOWN && status.hostAnswers !== true;
      if (isOff || task.status.state < TaskState.STARTING || isTerminal(task.status.state)) continue;
      if (this.exempt.has(task.serviceName) || task.spec.container.mounts.every(({ readOnly }) => readOnly)) continue;
      const isPerSlot = task.spec.container.mounts.some(({ source }) => source.includes("Slot"));
      // A task that an operator abandoned on a lost node writes to a different copy of a local volume.
      const isLeftBehind = this.#lost.has(task.id) && task.spec.container.mounts.every(isOnNode);
      const key = `${task.serviceName}.${isPerSlot ? task.slot : ""}`;
      const keys = isLeftBehind ? [`${key}.${task.nodeId}`] : [key, `${key}.${task.nodeId}`];
      assert.ok(!keys.some((each) => writers.has(each)), `two tasks of ${task.serviceName} run at once`);
      for (const each of keys) writers.add(each);
    }
  }
}
