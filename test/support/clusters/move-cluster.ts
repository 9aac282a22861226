// A fake cluster whose nodes have disks and run volume jobs. Every running task writes in each step, and the cluster
// checks that it does so alone and on the newest data.

import assert from "node:assert/strict";
import { cancelVolumeMove, startMove } from "../../../manager/lifecycle/volumes/move.ts";
import { storeReports } from "../../../manager/mechanisms/volumes/reports.ts";
import { defined } from "../../../proto/base/assert.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability, type VolumePolicy } from "../../../proto/gen/specs.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import { isFinished, stagedIdOf } from "../../../proto/model/volume/jobs.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeJob, NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { sizedOptions } from "../../../proto/model/volume/sized.ts";
import { mountedBy } from "../../../proto/model/volume/storage.ts";
import { VolumeCluster } from "./volume-cluster.ts";

const { ACTIVE, RETIRED, SEALED } = VolumeDisk_State;

interface Disk {
  readonly state: VolumeDisk_State;
  readonly lineage: string;
  readonly epoch: number;
  /** The number of the last write that it contains. */
  readonly written: number;
  readonly capacityBytes?: number;
}

export class MoveCluster extends VolumeCluster {
  /** Keyed by "<node>.<volume>". */
  readonly disks: Map<string, Disk> = new Map();
  /** Return an error to fail the job, or "hang" to leave it unfinished. */
  jobFate: (job: NormalizedVolumeJob) => string | undefined = () => undefined;
  /** The number of the last write to each volume. */
  readonly #written = new Map<string, number>();
  /** The last write in each staged copy, keyed by "<node>.<volume>.<staged ID>". */
  readonly #staged = new Map<string, number>();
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

  /** Creates a volume with data on the node. */
  addDisk(name: string, nodeId: string, { epoch = 0, lineage = "" }: Partial<Disk> = {}): void {
    this.#put(`${nodeId}.${name}`, { state: ACTIVE, lineage, epoch, written: this.#written.get(name) ?? 0 });
  }

  override step(): boolean {
    const moved = super.step();
    for (const task of this.view.tasks.all()) if (this.#isUp(task.nodeId)) this.#use(task);
    const jobs = this.view.volumeJobs.all();
    const named = jobs.map(({ nodeId, volume, work }) => {
      const stagedId = stagedIdOf({ work });
      return `${nodeId}.${volume}.${stagedId}`;
    });
    for (const key of this.#staged.keys()) if (!named.includes(key)) this.#staged.delete(key);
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
    for (const name of mountedBy(task)) {
      const key = `${task.nodeId}.${name}`;
      if (!this.disks.has(key)) this.#put(key, { state: ACTIVE, lineage: "", epoch: 0, written: 0 });
      const disk = defined(this.disks.get(key), key);
      assert.equal(disk.state, ACTIVE, `${task.serviceName} mounts ${key}, which is active`);
      assert.equal(disk.written, this.#written.get(name) ?? 0, `${task.serviceName} has the newest data in ${key}`);
      if (task.status.state !== TaskState.RUNNING || task.spec.container.mounts.every(({ readOnly }) => readOnly))
        continue;
      this.#written.set(name, disk.written + 1);
      this.disks.set(key, { ...disk, written: disk.written + 1 });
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

  #begin({ peerNodeId, volume, work }: NormalizedVolumeJob): string | undefined {
    if (work?.$case !== "copy") return undefined;
    const key = `${peerNodeId}.${volume}`;
    const disk = this.disks.get(key);
    if (disk?.epoch !== work.value.epoch) return "the copy has another epoch";
    if (!work.value.final) return undefined;
    const users = this.view.tasks
      .byNode(peerNodeId)
      .filter((task) => hasContainer(task) && mountedBy(task).includes(volume));
    assert.deepEqual(users, [], "the final copy begins after every task has exited");
    this.#put(key, { ...disk, state: SEALED });
    return undefined;
  }

  #finish({ nodeId, peerNodeId, volume, work }: NormalizedVolumeJob): string | undefined {
    const key = `${nodeId}.${volume}`;
    const disk = this.disks.get(key);
    if (work?.$case === "convert" && work.value.final) {
      if (this.view.tasks.byNode(nodeId).some((task) => hasContainer(task) && mountedBy(task).includes(volume)))
        return "hang";
      const { capacityBytes } = defined(sizedOptions(work.value.options), "the size");
      this.#put(key, { ...defined(disk, key), capacityBytes });
    } else if (work?.$case === "copy")
      this.#staged.set(`${key}.${work.value.stagedId}`, this.disks.get(`${peerNodeId}.${volume}`)?.written ?? -1);
    else if (work?.$case === "activate") {
      const { epoch, lineage, stagedId } = work.value;
      const written = stagedId === "" ? disk?.written : this.#staged.get(`${key}.${stagedId}`);
      this.#put(key, { state: ACTIVE, lineage, epoch, written: defined(written, `the data to activate in ${key}`) });
    } else if (work?.$case === "retire" && disk !== undefined && disk.epoch < work.value.epoch)
      this.#put(key, { ...disk, state: RETIRED, lineage: work.value.lineage });
    return undefined;
  }

  #put(key: string, disk: Disk): void {
    this.disks.set(key, disk);
    const [nodeId = "", name = ""] = key.split(".");
    const { capacityBytes = 0, epoch, lineage, state } = disk;
    const isPlain = epoch === 0 && state === ACTIVE && capacityBytes === 0;
    const reported = isPlain ? undefined : VolumeDisk.create({ state, lineage, epoch, capacityBytes });
    const report = { name, removed: false, present: true, hasData: true, shared: false, disk: reported };
    this.commit((tx) => storeReports(tx, nodeId, [report]));
  }
}

/** A prepared task already holds its volumes. */
function hasContainer(task: NormalizedTask): boolean {
  return !isPlaceholder(task) && task.status.state >= TaskState.READY && !isTerminal(task.status.state);
}

export const { COMPLETE, COPYING, FAILED, FINISHING, PREPARING, STARTING, STOPPING } = VolumeMove_Phase;
