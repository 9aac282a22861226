// A fake cluster whose nodes have disks with epochs, run volume jobs and report their volumes. It checks that no task
// starts on a copy that its node would not mount.

import assert from "node:assert/strict";
import { failoverVolume } from "../../../manager/lifecycle/volumes/failover/failover.ts";
import { useVolume } from "../../../manager/lifecycle/volumes/use.ts";
import { endReport, storeReports, withAbsent } from "../../../manager/mechanisms/volumes/reports.ts";
import { NodeStatus_State, VolumeSupport } from "../../../proto/gen/objects.ts";
import type { Mount, VolumePolicy } from "../../../proto/gen/specs.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import {
  FailoverVolumeRequest,
  type FailoverVolumeResponse,
  UseVolumeRequest,
  type VolumeDisk,
  VolumeDisk_State,
  type VolumeHomeResponse,
  type VolumeReport,
} from "../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import { ClusterDisks, errorOf } from "../volumes/cluster-disks.ts";
import { VolumeCluster, local } from "./volume-cluster.ts";

const { ACTIVE, REPLICA } = VolumeDisk_State;
const ROUNDS_MAX = 500;

export const replicated = (source: string, options: Readonly<Record<string, string>> = {}): Mount =>
  local(source, { volumeOptions: { size: "1G", replicas: "2", ...options } });

export class EpochCluster extends VolumeCluster {
  readonly disks: ClusterDisks = new ClusterDisks(this);
  /** The stack label that nodes report for each volume name. Without one, they behave like 0.3.0. */
  readonly stacks: Map<string, string> = new Map();
  /** The error with which each node fails its jobs. */
  readonly broken: Map<string, string> = new Map();
  /** Nodes that neither run jobs nor report volumes. */
  readonly silent: Set<string> = new Set();
  /** The copies, as "<node>.<name>", on which a standalone container runs. */
  readonly containers: Set<string> = this.disks.containers;

  constructor(policy?: VolumePolicy) {
    super(policy);
    for (const { id } of this.view.nodes.all()) this.setBtrfs(id, true);
  }

  setBtrfs(id: string, btrfs: boolean): void {
    const volumeSupport = VolumeSupport.create({ btrfs });
    this.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  }

  setDisk(id: string, disk: Partial<VolumeDisk>): void {
    this.disks.set(id, disk);
  }

  /** Describes each copy on the nodes' disks, such as "a: active". */
  states(name: string): readonly string[] {
    return [...this.disks]
      .filter(([id]) => id.endsWith(`.${name}`))
      .map(([id, { state }]) => `${id.split(".")[0]}: ${["active", "sealed", "retired", "replica"][state]}`)
      .sort();
  }

  /** Such as "replicate b". */
  jobs(): readonly string[] {
    return this.view.volumeJobs
      .all()
      .map(({ nodeId, work }) => `${work?.$case} ${nodeId}`)
      .sort();
  }

  failover(name: string, request: Partial<FailoverVolumeRequest> = {}): FailoverVolumeResponse {
    return this.commit((tx) => failoverVolume(tx, FailoverVolumeRequest.create({ name, ...request })));
  }

  use(name: string, nodeRef: string): VolumeHomeResponse {
    return this.commit((tx) => useVolume(tx, UseVolumeRequest.create({ name, nodeRef })));
  }

  /** Lets `ms` pass, and then runs until nothing changes at that time. */
  override settle(ms = 0): void {
    this.nowMs += ms;
    for (let round = 0; round < ROUNDS_MAX; round += 1) if (!this.run() && !this.step()) return;
    assert.fail(`the cluster does not come to rest in ${ROUNDS_MAX} rounds`);
  }

  override step(): boolean {
    const before = this.view.version;
    super.step();
    this.disks.dropStaged((id) => this.#works(id));
    for (const job of this.view.volumeJobs.all()) if (this.#works(job.nodeId) && !isFinished(job)) this.#runJob(job);
    for (const { id } of this.view.nodes.all()) if (this.#works(id)) this.reportVolumes(id);
    return this.view.version !== before;
  }

  override report(task: NormalizedTask, state: TaskState, error?: string): void {
    if (state === TaskState.STARTING) for (const mount of task.spec.container.mounts) this.disks.mount(task, mount);
    super.report(task, state, error);
  }

  reportVolumes(nodeId: string): void {
    const volumes = [...this.disks]
      .filter(([id]) => id.startsWith(`${nodeId}.`))
      .map(([id, disk]) => ({
        name: id.slice(nodeId.length + 1),
        removed: false,
        present: true,
        hasData: disk.state !== REPLICA || disk.replicatedAtMs > 0,
        shared: false,
        createdAtMs: this.createdAtMsOf(id),
        directory: this.directoryOf(id),
        stack: this.stacks.get(id.slice(nodeId.length + 1)),
        disk: disk.state === ACTIVE && disk.epoch + disk.capacityBytes === 0 ? undefined : disk,
      }));
    const complete = { after: "", through: "" };
    this.commit((tx) => storeReports(tx, nodeId, withAbsent(tx, nodeId, { volumes, complete })));
    this.commit((tx) => endReport(tx, nodeId));
  }

  /** The creation time that a copy's node reports. */
  createdAtMsOf(_id: string): number | undefined {
    return undefined;
  }

  /** The project's directory that a copy's node reports it to hold. */
  directoryOf(_id: string): VolumeReport["directory"] {
    return undefined;
  }

  /** Throws a SwarmError if the job fails. */
  runOnNode(job: NormalizedVolumeJob): void {
    this.disks.on(job.nodeId).run(job);
  }

  #works(nodeId: string): boolean {
    return this.view.nodes.get(nodeId)?.status.state === NodeStatus_State.READY && !this.silent.has(nodeId);
  }

  #runJob(job: NormalizedVolumeJob): void {
    if (this.disks.on(job.nodeId).isWaiting(job)) return;
    const error = this.broken.get(job.nodeId) ?? this.#attempt(job);
    const { FAILED, RUNNING, SUCCEEDED } = VolumeJobStatus_State;
    const isReserved = job.work?.$case === "reserve" && error === "";
    const doneBytes = isReserved ? 1 : job.status.doneBytes;
    const isLasting = job.work?.$case === "replicate" || job.work?.$case === "lease";
    const state = isLasting || isReserved ? RUNNING : error === "" ? SUCCEEDED : FAILED;
    if (state === job.status.state && error === job.status.error) return;
    this.commit((tx) =>
      tx.volumeJobs.update({ ...job, status: { ...job.status, state, error, doneBytes, changedAtMs: tx.atMs } }),
    );
  }

  /** Returns the error, or "". It fails the test for jobs that the leader must never create. */
  #attempt(job: NormalizedVolumeJob): string {
    const { nodeId, peerNodeId, volume, work } = job;
    const id = `${nodeId}.${volume}`;
    const before = this.disks.get(id);
    if (work?.$case === "reserve" && this.containers.has(id)) return "a container uses the volume";
    if (work?.$case === "replicate") {
      const isServed = this.#works(peerNodeId) && this.disks.get(`${peerNodeId}.${volume}`)?.epoch === work.value.epoch;
      if (!isServed) return "the home does not respond";
      // The leader cannot know of a copy that a new node has yet to report, and the node then rejects the job.
      const isNew = job.status.state === VolumeJobStatus_State.PENDING;
      if (isNew && this.view.volumes.get(id) !== undefined)
        assert.notEqual(before?.state, ACTIVE, `a replica overwrites ${id}`);
    } else if (work?.$case === "retire" && before !== undefined && before.epoch < work.value.epoch)
      assert.ok(["", work.value.lineage].includes(before.lineage), `${id} is retired within its lineage`);
    const error = errorOf(() => this.runOnNode(job));
    if (work?.$case === "remove" && error === "") {
      const report = { name: volume, removed: true, present: false, hasData: false, shared: false };
      this.commit((tx) => storeReports(tx, nodeId, [report]));
    }
    return error;
  }
}
