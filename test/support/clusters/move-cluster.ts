// A fake cluster whose nodes have disks and run volume jobs. Every running task writes in each step, and the cluster
// checks that it does so alone and on the newest data.

import assert from "node:assert/strict";
import { cancelVolumeMove, startMove } from "../../../manager/lifecycle/volumes/move.ts";
import { storeReports } from "../../../manager/mechanisms/volumes/reports.ts";
import { defined } from "../../../proto/base/assert.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability, type VolumePolicy } from "../../../proto/gen/specs.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import { type VolumeDisk, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeJob, NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { mountSourceForSlot, mountedBy } from "../../../proto/model/volume/storage.ts";
import { ClusterDisks, errorOf, hasContainer } from "../volumes/cluster-disks.ts";
import { VolumeCluster } from "./volume-cluster.ts";

export class MoveCluster extends VolumeCluster {
  readonly disks: ClusterDisks = new ClusterDisks(this);
  /** Return an error to fail the job, or "hang" to leave it unfinished. */
  jobFate: (job: NormalizedVolumeJob) => string | undefined = () => undefined;
  /** The last write to each volume. */
  readonly #lastWrites = new Map<string, string>();
  #writes = 0;
  #moves = 0;

  constructor(policy?: VolumePolicy) {
    super(policy);
    for (const { id } of this.view.nodes.all())
      this.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  }

  /** Equivalent to `volume move --detach`. Returns the move's ID. */
  move(name: string, nodeRef: string, fromRef = ""): string {
    return this.commit((tx) => startMove(tx, { name, nodeRef, fromRef }, `move${(this.#moves += 1)}`)).id;
  }

  cancel(name: string): void {
    this.commit((tx) => cancelVolumeMove(tx, { name, fromRef: "" }));
  }

  drainWithVolumes(id: string): void {
    const drain = { availability: NodeSpec_Availability.DRAIN, drainMovesVolumes: true };
    this.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, ...drain } }));
  }

  moveOf(id: string): NormalizedVolumeMove {
    return defined(this.view.volumeMoves.get(id), `move ${id}`);
  }

  /** Runs without advancing time until the move is in this phase. */
  reach(id: string, phase: VolumeMove_Phase): void {
    for (let round = 0; round < 200; round += 1) {
      this.run();
      if (this.moveOf(id).phase === phase) return;
      this.step();
    }
    assert.fail(`the move does not reach phase ${phase}: ${JSON.stringify(this.moveOf(id))}`);
  }

  /** Creates a volume with data on the node. One with an epoch was installed by a move, and has not been mounted. */
  addDisk(name: string, nodeId: string, { epoch = 0, lineage = "" }: Partial<VolumeDisk> = {}): void {
    const disk = this.disks.on(nodeId);
    const copy = { state: "active", lineage, epoch, unusedSinceMs: epoch > 0 ? this.nowMs : undefined } as const;
    const lastWrite = this.#lastWrites.get(name) ?? "";
    disk.copies.set(name, { ...disk.newCopy({ name, options: {}, dataId: name }), copy, lastWrite });
    this.#report(nodeId, name);
  }

  override step(): boolean {
    const moved = super.step();
    for (const task of this.view.tasks.all()) if (this.#isUp(task.nodeId)) this.#use(task);
    const jobs = this.view.volumeJobs.all();
    this.disks.dropStaged(() => true);
    const ready = jobs.filter(
      (job) => !isFinished(job) && this.#isUp(job.nodeId) && this.#isUp(job.peerNodeId || job.nodeId),
    );
    return ready.filter((job) => this.#advance(job)).length > 0 || moved;
  }

  #isUp(id: string): boolean {
    return this.view.nodes.get(id)?.status.state === NodeStatus_State.READY;
  }

  #use(task: NormalizedTask): void {
    if (isPlaceholder(task)) assert.ok(task.status.state <= TaskState.READY || isTerminal(task.status.state));
    if (!hasContainer(task)) return;
    const { mounts } = task.spec.container;
    for (const mount of mounts) {
      const name = mountSourceForSlot(mount, task);
      if (!mountedBy(task).includes(name)) continue;
      const key = `${task.nodeId}.${name}`;
      const isNew = !this.disks.has(key);
      const copy = this.disks.mount(task, mount);
      if (isNew) this.#report(task.nodeId, name);
      assert.equal(
        copy.lastWrite,
        this.#lastWrites.get(name) ?? "",
        `${task.serviceName} has the newest data in ${key}`,
      );
      if (task.status.state !== TaskState.RUNNING || mounts.every(({ readOnly }) => readOnly)) continue;
      const write = `write ${(this.#writes += 1)}`;
      this.#lastWrites.set(name, write);
      this.disks.on(task.nodeId).use(copy, write);
    }
  }

  /** Returns whether the job's status changed. */
  #advance(job: NormalizedVolumeJob): boolean {
    const { FAILED, PENDING, RUNNING, SUCCEEDED } = VolumeJobStatus_State;
    const isNew = job.status.state === PENDING;
    const error = isNew ? this.#begin(job) : (this.jobFate(job) ?? this.#finish(job));
    if (error === "hang") return false;
    const state = error === undefined ? (isNew ? RUNNING : SUCCEEDED) : FAILED;
    const status = { ...job.status, state, error: error ?? "", changedAtMs: this.nowMs };
    this.commit((tx) => tx.volumeJobs.update({ ...job, status }));
    return true;
  }

  /** A final copy seals its source as it begins. */
  #begin(job: NormalizedVolumeJob): string | undefined {
    const { nodeId, peerNodeId, volume, work } = job;
    if (work?.$case !== "copy") return undefined;
    if (work.value.final)
      assert.deepEqual(this.disks.usersOf(peerNodeId, volume), [], "the final copy begins after every task has exited");
    return this.#change(peerNodeId, volume, () => this.disks.on(nodeId).pull(job, work.value));
  }

  #finish(job: NormalizedVolumeJob): string | undefined {
    const disk = this.disks.on(job.nodeId);
    return disk.isWaiting(job) ? "hang" : this.#change(job.nodeId, job.volume, () => disk.run(job));
  }

  /** Reports the copy if `work` changes it. Returns the error, if any. */
  #change(nodeId: string, name: string, work: () => unknown): string | undefined {
    const before = this.disks.get(`${nodeId}.${name}`);
    const error = errorOf(work);
    if (!equalValues(before, this.disks.get(`${nodeId}.${name}`))) this.#report(nodeId, name);
    return error || undefined;
  }

  #report(nodeId: string, name: string): void {
    const disk = this.disks.get(`${nodeId}.${name}`);
    const present = disk !== undefined;
    const isPlain = disk?.epoch === 0 && disk.state === VolumeDisk_State.ACTIVE && disk.capacityBytes === 0;
    const report = {
      name,
      removed: !present,
      present,
      hasData: present,
      shared: false,
      disk: isPlain ? undefined : disk,
    };
    this.commit((tx) => storeReports(tx, nodeId, [report]));
  }
}

export const { COMPLETE, COPYING, FAILED, FINISHING, PREPARING, STARTING, STOPPING } = VolumeMove_Phase;
