// The disks of a fake cluster's nodes. Tests read and change a copy in the form in which its node reports it, under the
// ID "<node>.<volume>".

import assert from "node:assert/strict";
import { type CopyState, copyOf } from "../../../agent/volume/record.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import { stagedIdOf } from "../../../proto/model/volume/jobs.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { sizeOption, sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { mountSourceForSlot, mountedBy } from "../../../proto/model/volume/storage.ts";
import type { FakeCluster } from "../clusters/fake-cluster.ts";
import { type Copy, NodeDisk, reportedDisk } from "./node-disk.ts";

const STATES: Readonly<Record<VolumeDisk_State, CopyState["state"]>> = {
  [VolumeDisk_State.ACTIVE]: "active",
  [VolumeDisk_State.SEALED]: "sealed",
  [VolumeDisk_State.RETIRED]: "retired",
  [VolumeDisk_State.REPLICA]: "replica",
};

export class ClusterDisks {
  /** The IDs of the copies on which a standalone container runs. */
  readonly containers: Set<string> = new Set();
  readonly #cluster: Pick<FakeCluster, "nowMs" | "view">;
  readonly #nodes = new Map<string, NodeDisk>();
  /** The IDs of the copies that a test has staged, which no job names at first. */
  readonly #stagedIds: string[] = [];

  constructor(cluster: Pick<FakeCluster, "nowMs" | "view">) {
    this.#cluster = cluster;
  }

  on(nodeId: string): NodeDisk {
    return this.#nodes.getOrInsertComputed(
      nodeId,
      () =>
        new NodeDisk({
          nowMs: () => this.#cluster.nowMs,
          isInUse: (name) => this.containers.has(`${nodeId}.${name}`) || this.usersOf(nodeId, name).length > 0,
          peer: (id) => this.on(id),
          backupOptions: (name) => this.#sizeOptions(name),
        }),
    );
  }

  usersOf(nodeId: string, name: string): readonly NormalizedTask[] {
    return this.#cluster.view.tasks
      .byNode(nodeId)
      .filter((task) => hasContainer(task) && mountedBy(task).includes(name));
  }

  /** Creates the volume if necessary, and fails the test if the node would not mount it. */
  mount(task: NormalizedTask, mount: Mount): Copy {
    const disk = this.on(task.nodeId);
    const name = mountSourceForSlot(mount, task);
    const options = sizedOptionsOf(mount) === undefined ? {} : mount.volumeOptions;
    const copy = disk.copies.get(name) ?? disk.newCopy({ name, options, dataId: task.id });
    assert.equal(copyOf(copy).state, "active", `${task.serviceName} mounts ${task.nodeId}.${name}`);
    disk.use(copy);
    return copy;
  }

  /** Deletes the staged copies that no job names, on the nodes that can learn of that. */
  dropStaged(isConnected: (nodeId: string) => boolean): void {
    for (const [nodeId, disk] of this.#nodes)
      if (isConnected(nodeId))
        disk.keepStaged([...this.#stagedIds, ...this.#cluster.view.volumeJobs.byNode(nodeId).map(stagedIdOf)]);
  }

  get(id: string): VolumeDisk | undefined {
    const [disk, name] = this.#locate(id);
    const copy = disk.copies.get(name);
    return copy && reportedDisk(copy);
  }

  /** Creates or changes a copy, without any of the agent's rules. */
  set(id: string, change: Partial<VolumeDisk>): void {
    const [disk, name] = this.#locate(id);
    const before = disk.copies.get(name) ?? disk.newCopy({ name, options: {}, dataId: id });
    const details = VolumeDisk.create({ ...this.get(id), ...change });
    const { diverged, epoch, lineage, replicatedAtMs, state } = details;
    const copy = { ...copyOf(before), state: STATES[state], diverged, epoch, lineage, replicatedAtMs };
    disk.copies.set(name, { ...before, copy, details });
  }

  /** Adds a staged copy, for a test that activates one without the job that would have received it. */
  stage(id: string, stagedId: string): void {
    const [disk, name] = this.#locate(id);
    this.#stagedIds.push(stagedId);
    const source = this.#nodes
      .values()
      .map(({ copies }) => copies.get(name))
      .find(Boolean);
    disk.staged.set(stagedId, { copy: source ?? disk.newCopy({ name, options: {}, dataId: stagedId }) });
  }

  has(id: string): boolean {
    return this.get(id) !== undefined;
  }

  delete(id: string): void {
    const [disk, name] = this.#locate(id);
    disk.copies.delete(name);
  }

  clear(): void {
    this.#nodes.clear();
  }

  keys(): readonly string[] {
    return [...this].map(([id]) => id);
  }

  get size(): number {
    return this.keys().length;
  }

  *[Symbol.iterator](): Generator<readonly [id: string, disk: VolumeDisk]> {
    for (const [nodeId, { copies }] of this.#nodes)
      for (const [name, copy] of copies) yield [`${nodeId}.${name}`, reportedDisk(copy)];
  }

  #locate(id: string): readonly [disk: NodeDisk, name: string] {
    const dot = id.indexOf(".");
    return [this.on(id.slice(0, dot)), id.slice(dot + 1)];
  }

  /** The fake repositories store no options, so a backup has the size that the volume's records have now. */
  #sizeOptions(name: string): Copy["options"] {
    const sizes = this.#cluster.view.volumes.byName(name).map(({ disk }) => disk?.capacityBytes ?? 0);
    const bytes = Math.max(0, ...sizes);
    return bytes === 0 ? {} : { size: sizeOption(bytes) };
  }
}

/** Returns the message of the error with which the node fails `work`, or "". */
export function errorOf(work: () => unknown): string {
  try {
    work();
    return "";
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return error.message;
  }
}

/** A prepared task already holds its volumes. */
export function hasContainer(task: NormalizedTask): boolean {
  return !isPlaceholder(task) && task.status.state >= TaskState.READY && !isTerminal(task.status.state);
}
