// Connects a simulated worker's disk to the simulator's tasks, repository and checks.

import { isSpare, isSupersededIn } from "../../../agent/volume/copy-rules.ts";
import { copyOf } from "../../../agent/volume/record.ts";
import { defined } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeReport } from "../../../proto/gen/volumes.ts";
import { type Copy, NodeDisk, reportedDisk } from "../../support/volumes/node-disk.ts";
import { NodePast } from "../../support/volumes/node-past.ts";
import { dataOf, isReader } from "../hosts.ts";
import { EPOCH_MS } from "../process.ts";
import { NodeDirectories, directoryReport } from "./node-directories.ts";
import type { BackupWorld } from "./world.ts";

export class NodeCopies {
  readonly disk: NodeDisk;
  readonly directories: NodeDirectories;
  readonly past: NodePast;
  readonly #nodeId: string;
  readonly #world: BackupWorld;

  constructor(nodeId: string, world: BackupWorld) {
    this.#nodeId = nodeId;
    this.#world = world;
    const placed = ({ dataId, name }: Copy) => ({ volume: name, nodeId, dataId });
    const nowMs = (): number => Math.floor(EPOCH_MS + world.scheduler.nowMs);
    const peer = (id: string): NodeCopies => defined(world.nodes.get(id), "the peer").copies;
    this.disk = new NodeDisk({
      nowMs,
      isInUse: (name) => this.#isInUse(name),
      peer: (id) => peer(id).disk,
      backupOptions: (_name, snapshotId) => {
        const backup = world.repository.list().find(({ id }) => id === snapshotId);
        if (backup === undefined) throw preconditionError("the backup does not exist");
        return backup.options;
      },
      onPromoted: ({ lastWrite, name }) => {
        world.checks.promoted(name);
        world.writes?.promoted({ volume: name, lastWrite });
      },
      // Only a restore's data has the ID of its staged copy.
      onInstalling: (staged, { stagedId }) => {
        if (staged.dataId === stagedId) world.checks.installing(placed(staged));
      },
      onInstalled: (staged, { lineage, stagedId }, replaced) => {
        const replacesData = replaced !== undefined && !isSupersededIn(replaced, lineage);
        if (staged.dataId === stagedId) world.checks.installed(placed(staged), { replacesData });
      },
    });
    this.directories = new NodeDirectories(this.disk);
    this.past = new NodePast(this.disk, { nowMs, stackOf, peer: (id) => peer(id).past });
  }

  reports(): readonly VolumeReport[] {
    return [...this.disk.copies.values()].map((copy) => ({
      name: copy.name,
      createdAtMs: copy.createdAtMs,
      stack: stackOf(copy.name),
      ...directoryReport(copy),
      disk: reportedDisk(copy),
      present: true,
      hasData: true,
      removed: false,
      shared: "device" in copy.options,
    }));
  }

  /** Creates the task's volumes if necessary. Returns false if one cannot be mounted. */
  mount(task: Task): boolean {
    const { disk } = this;
    // A host path is no volume, and hosts.ts follows its data.
    const volumes = dataOf(task).filter(({ name }) => !name.startsWith("/"));
    const copies = volumes.map(
      ({ name, options }) => disk.copies.get(name) ?? disk.newCopy({ name, options, dataId: task.id }),
    );
    if (copies.some((copy) => copyOf(copy).state !== "active")) return false;
    for (const copy of copies) {
      const { dataId, lastWrite, name: volume } = copy;
      this.#world.checks.started(task, { volume, nodeId: this.#nodeId, dataId });
      // Shared storage has the same writes on every node, and hosts.ts checks its writers.
      if (!isReader(task) && !("device" in copy.options)) this.#world.writes?.started(task, { volume, lastWrite });
      if (isReader(task)) disk.use(copy);
      else disk.use({ ...copy, content: task.spec?.container?.image }, task.id);
    }
    for (const mount of task.spec?.container?.mounts ?? []) this.directories.update(mount);
    return true;
  }

  /** Whether the job has to wait for containers to exit. */
  isWaiting(job: VolumeJob): boolean {
    const { volume, work } = job;
    if (work?.$case !== "settle") return this.disk.isWaiting(job) || this.past.isLending(job);
    const { change, undo } = work.value;
    const hasChange = ({ nodeId, spec }: Task): boolean =>
      nodeId === this.#nodeId &&
      spec?.container?.mounts.some(({ filesChange }) => filesChange?.atMs === change?.atMs) === true;
    return undo && this.#world.hosts.usersOf(volume).some(hasChange);
  }

  /** Removes the volume as a user on the node would. Does nothing while a task uses it. */
  remove(name: string): void {
    if (this.#isInUse(name) || !this.disk.copies.has(name)) return;
    this.disk.remove(name);
    this.#world.trace(`${this.#nodeId} removes volume ${name}`);
  }

  /** Returns the ID of the backup that the job made, if any. Throws a SwarmError if the job fails. */
  run(job: VolumeJob, series: string): string | undefined {
    const { id, volume, work } = job;
    const { checks, repository, situations, writes } = this.#world;
    const before = this.disk.copies.get(volume);
    if (work?.$case === "settle") this.directories.settle(job);
    else this.past.run(job);
    // Once the current copy is deleted, a state from before its first report may start the task on a new volume.
    if (work?.$case === "remove" && before !== undefined && !isSpare(before)) writes?.allow({ volume, lastWrite: "" });
    if (work?.$case !== "backup") return undefined;
    const scheduleIds = defined(checks.scheduleIds.get(id), "the job's schedules");
    const { dataId, options } = this.disk.current(volume);
    situations[scheduleIds.length === 0 ? "manual backups" : "scheduled backups"] += 1;
    return repository.add({ volume, node: this.#nodeId, series, dataId, options, scheduleIds });
  }

  /** Takes a snapshot on the peer, and returns the function that stores it in the replica. */
  beginTransfer(job: VolumeJob, epoch: number): () => void {
    const snapshot = this.disk.pull(job, { epoch, final: false });
    return () => this.disk.receive(snapshot);
  }

  #isInUse(name: string): boolean {
    return this.#world.hosts.usersOf(name).some(({ nodeId }) => nodeId === this.#nodeId);
  }
}

/** Apart from directories, only the volumes of these stacks have a label. */
function stackOf(volume: string): string | undefined {
  return /^(pr\d+|wiki|staging)(?=_)/.exec(volume)?.[0];
}
