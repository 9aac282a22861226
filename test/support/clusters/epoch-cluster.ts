// A fake cluster whose nodes have disks with epochs, run volume jobs and report their volumes. It checks that no task
// starts on a copy that its node would not mount.

import assert from "node:assert/strict";
import { failoverVolume } from "../../../manager/lifecycle/volumes/failover/failover.ts";
import { useVolume } from "../../../manager/lifecycle/volumes/use.ts";
import { WITHDRAWN } from "../../../manager/mechanisms/volumes/epochs/withdraw.ts";
import { endReport, storeReports, withAbsent } from "../../../manager/mechanisms/volumes/reports.ts";
import { NodeStatus_State, VolumeSupport } from "../../../proto/gen/objects.ts";
import type { Mount, VolumePolicy } from "../../../proto/gen/specs.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import {
  FailoverVolumeRequest,
  type FailoverVolumeResponse,
  UseVolumeRequest,
  VolumeDisk,
  VolumeDisk_State,
  type VolumeHomeResponse,
} from "../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import { sizedOptions, sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { mountSourceForSlot } from "../../../proto/model/volume/storage.ts";
import { VolumeCluster, local } from "./volume-cluster.ts";
import { CANCELLED_PROMOTION } from "../../../proto/model/volume/epoch.ts";

const { ACTIVE, REPLICA, RETIRED } = VolumeDisk_State;
const ROUNDS_MAX = 500;

export const replicated = (source: string, options: Readonly<Record<string, string>> = {}): Mount =>
  local(source, { volumeOptions: { size: "1G", replicas: "2", ...options } });

export class EpochCluster extends VolumeCluster {
  /** By "<node>.<name>". */
  readonly disks: Map<string, VolumeDisk> = new Map();
  /** The stack label that nodes report for each volume name. Without one, they behave like 0.3.0. */
  readonly stacks: Map<string, string> = new Map();
  /** The error with which each node fails its jobs. */
  readonly broken: Map<string, string> = new Map();
  /** Nodes that neither run jobs nor report volumes. */
  readonly silent: Set<string> = new Set();
  /** The copies, as "<node>.<name>", on which a standalone container runs. */
  readonly containers: Set<string> = new Set();

  constructor(policy?: VolumePolicy) {
    super(policy);
    for (const { id } of this.view.nodes.all()) this.setBtrfs(id, true);
  }

  setBtrfs(id: string, btrfs: boolean): void {
    const volumeSupport = VolumeSupport.create({ btrfs });
    this.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  }

  setDisk(id: string, disk: Partial<VolumeDisk>): void {
    this.disks.set(id, { ...(this.disks.get(id) ?? VolumeDisk.create()), ...disk });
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
    for (const job of this.view.volumeJobs.all()) if (this.#works(job.nodeId) && !isFinished(job)) this.#runJob(job);
    for (const { id } of this.view.nodes.all()) if (this.#works(id)) this.reportVolumes(id);
    return this.view.version !== before;
  }

  override report(task: NormalizedTask, state: TaskState, error?: string): void {
    if (state === TaskState.STARTING) for (const mount of task.spec.container.mounts) this.#mount(task, mount);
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

  #works(nodeId: string): boolean {
    return this.view.nodes.get(nodeId)?.status.state === NodeStatus_State.READY && !this.silent.has(nodeId);
  }

  #mount(task: NormalizedTask, mount: Mount): void {
    const id = `${task.nodeId}.${mountSourceForSlot(mount, task)}`;
    if (!this.disks.has(id)) this.setDisk(id, { ...sizedOptionsOf(mount) });
    assert.equal(this.disks.get(id)?.state, ACTIVE, `a task starts on ${id}`);
  }

  #runJob(job: NormalizedVolumeJob): void {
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

  /** Returns the error, or "". */
  #attempt({ nodeId, peerNodeId, volume, work }: NormalizedVolumeJob): string {
    const id = `${nodeId}.${volume}`;
    const disk = this.disks.get(id);
    if (work?.$case === "reserve" && this.containers.has(id)) return "a container uses the volume";
    if (work?.$case === "remove") {
      if (this.containers.has(id)) return "a container uses the volume";
      this.disks.delete(id);
      const report = { name: volume, removed: true, present: false, hasData: false, shared: false };
      this.commit((tx) => storeReports(tx, nodeId, [report]));
    } else if (work?.$case === "resize")
      this.setDisk(id, { capacityBytes: Math.max(disk?.capacityBytes ?? 0, work.value.capacityBytes) });
    else if (work?.$case === "convert" && work.value.final) this.setDisk(id, { ...sizedOptions(work.value.options) });
    else if (work?.$case === "activate") {
      const { epoch, lineage, stagedId } = work.value;
      if ([WITHDRAWN, CANCELLED_PROMOTION].includes(stagedId))
        return disk?.epoch === epoch ? "" : "the received copy is missing";
      if (stagedId !== "" && this.containers.has(id)) return "a container uses the volume";
      if (disk === undefined && stagedId === "") return "the volume is missing";
      // A staged copy has the size of the one that it continues.
      const sizes = this.view.volumes
        .byName(volume)
        .map(({ disk: other }) => (other?.lineage === lineage ? other.capacityBytes : 0));
      const size = disk === undefined && { capacityBytes: Math.max(0, ...sizes) };
      if ((disk?.epoch ?? 0) < epoch) this.setDisk(id, { ...size, state: ACTIVE, lineage, epoch, replicatedAtMs: 0 });
    } else if (work?.$case === "retire") {
      const { diverged, epoch, lineage } = work.value;
      if (disk === undefined || disk.epoch >= epoch) return "";
      assert.ok(["", lineage].includes(disk.lineage), `${id} is retired within its lineage`);
      this.setDisk(id, { state: RETIRED, lineage, diverged: diverged || disk.state === ACTIVE });
    } else if (work?.$case === "replicate") {
      const source = this.disks.get(`${peerNodeId}.${volume}`);
      if (!this.#works(peerNodeId) || source?.epoch !== work.value.epoch) return "the home does not respond";
      assert.notEqual(disk?.state, ACTIVE, `a replica overwrites ${id}`);
      this.setDisk(id, { ...source, state: REPLICA, replicatedAtMs: this.nowMs });
    }
    return "";
  }
}
