// The volumes on a simulated worker's disk, and what each kind of job does to them.

import assert from "node:assert/strict";
import { diskOf, isActivated, isSpare, isSupersededIn, retiredCopy } from "../../../agent/volume/copy-rules.ts";
import { type VolumeRecord, copyOf } from "../../../agent/volume/record.ts";
import { defined } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import type { ActivateWork, ConvertWork, CopyWork, RetireWork, VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeReport } from "../../../proto/gen/volumes.ts";
import { sizedOptions, storedOptions } from "../../../proto/model/volume/sized.ts";
import { dataOf, isReader } from "../hosts.ts";
import { EPOCH_MS } from "../process.ts";
import type { BackupWorld } from "./world.ts";

interface Copy extends VolumeRecord {
  readonly dataId: string;
  /** The ID of the task or restore that wrote last. It is marked in a copy that was taken while the task ran. */
  readonly lastWrite: string;
}

export class NodeCopies {
  /** By ID, the copies that are ready to install. */
  readonly staged: Map<string, { readonly copy: Copy; readonly isInPlace?: boolean }> = new Map();
  readonly #copies = new Map<string, Copy>();
  readonly #nodeId: string;
  readonly #world: BackupWorld;

  constructor(nodeId: string, world: BackupWorld) {
    this.#nodeId = nodeId;
    this.#world = world;
  }

  reports(): readonly VolumeReport[] {
    return [...this.#copies.values()].map((copy) => ({
      name: copy.name,
      createdAtMs: copy.createdAtMs,
      // Only the volumes of previews have a label.
      stack: /^pr\d+(?=_)/.exec(copy.name)?.[0],
      disk: {
        ...diskOf(copy),
        ...sizedOptions(storedOptions(copy.options)),
        replicatedAtMs: copyOf(copy).replicatedAtMs ?? 0,
      },
      present: true,
      hasData: true,
      removed: false,
      shared: "device" in copy.options,
    }));
  }

  /** Creates the task's volumes if necessary. Returns false if one cannot be mounted. */
  mount(task: Task): boolean {
    // A host path is no volume, and hosts.ts follows its data.
    const volumes = dataOf(task).filter(({ name }) => !name.startsWith("/"));
    const copies = volumes.map(
      ({ name, options }) => this.#copies.get(name) ?? this.#newCopy({ name, options, dataId: task.id, lastWrite: "" }),
    );
    if (copies.some((copy) => copyOf(copy).state !== "active")) return false;
    for (const copy of copies) {
      const { dataId, lastWrite, name: volume } = copy;
      this.#world.checks.started(task, { volume, nodeId: this.#nodeId, dataId });
      // Shared storage has the same writes on every node, and hosts.ts checks its writers.
      if (!isReader(task) && !("device" in copy.options)) this.#world.writes?.started(task, { volume, lastWrite });
      this.#copies.set(volume, {
        ...copy,
        copy: { ...copyOf(copy), unusedSinceMs: undefined },
        lastWrite: isReader(task) ? lastWrite : task.id,
      });
    }
    return true;
  }

  /** Does nothing while a task uses the volume. */
  remove(name: string): void {
    if (!this.isInUse(name) && this.#copies.delete(name)) this.#world.trace(`${this.#nodeId} removes volume ${name}`);
  }

  /** Returns the ID of the backup that the job made, if any. Throws a SwarmError if the job fails. */
  run(job: VolumeJob, series: string): string | undefined {
    const { id, volume, work } = job;
    const { checks, repository, situations } = this.#world;
    if (work?.$case === "backup") {
      const scheduleIds = defined(checks.scheduleIds.get(id), "the job's schedules");
      const { dataId, options } = this.#current(volume);
      situations[scheduleIds.length === 0 ? "manual backups" : "scheduled backups"] += 1;
      return repository.add({ volume, node: this.#nodeId, series, dataId, options, scheduleIds });
    }
    if (work?.$case === "restore" || work?.$case === "restoreTest") {
      const { snapshotId, stagedId } = work.value;
      const backup = repository.list().find((each) => each.id === snapshotId);
      if (backup === undefined) throw preconditionError("the backup does not exist");
      const options = { ...backup.options, ...work.value.options };
      const copy = this.#newCopy({ name: volume, options, dataId: stagedId, lastWrite: stagedId });
      if (work.$case === "restore") this.staged.set(stagedId, { copy });
    } else if (work?.$case === "activate") this.#activate(volume, work.value);
    else if (work?.$case === "remove") this.#expire(volume);
    else if (work?.$case === "convert") this.#convert(volume, work.value);
    else if (work?.$case === "retire") this.#retire(volume, work.value);
    else if (work?.$case === "copy") this.#copy(this.#pull(job, work.value), work.value);
    else if (work?.$case === "replicate") this.beginTransfer(job, work.value.epoch)();
    else assert.fail(`a simulated node cannot run a ${work?.$case} job`);
    return undefined;
  }

  /** Takes a snapshot on the peer, and returns the function that stores it in the replica. */
  beginTransfer(job: VolumeJob, epoch: number): () => void {
    const snapshot = this.#pull(job, { epoch, final: false });
    return () => this.#replicate(snapshot);
  }

  /** Returns a snapshot of the peer's copy. */
  #pull({ peerNodeId, volume }: VolumeJob, { epoch, final }: Pick<CopyWork, "epoch" | "final">): Copy {
    const peer = defined(this.#world.nodes.get(peerNodeId), "the peer").copies;
    const source = peer.#current(volume);
    if (copyOf(source).epoch !== epoch) throw preconditionError("the peer's copy has another epoch");
    if (final && peer.isInUse(volume)) throw preconditionError("the volume is in use");
    if (final) peer.#copies.set(volume, { ...source, copy: { ...copyOf(source), state: "sealed" } });
    return this.#newCopy({ ...source, lastWrite: source.lastWrite + (peer.isInUse(volume) ? " (in part)" : "") });
  }

  #copy(source: Copy, { final, sized, stagedId }: CopyWork): void {
    const { lineage } = copyOf(source);
    const { name = source.name } = this.staged.get(stagedId)?.copy ?? {};
    if (name !== source.name) this.#world.fail(`volumes ${name} and ${source.name} are copied into one directory`);
    const existing = this.#copies.get(source.name);
    const isInPlace = sized && existing !== undefined && isSpare(existing) && copyOf(existing).lineage === lineage;
    if (isInPlace) this.#replicate(source);
    else this.#checkReplaceable(source.name, { lineage, overwrite: false });
    if (final) this.staged.set(stagedId, { copy: source, isInPlace });
  }

  #convert(name: string, { final, options }: ConvertWork): void {
    const copy = this.#current(name);
    if (!final || "size" in copy.options) return;
    this.#copies.set(name, { ...copy, options });
  }

  #replicate(source: Copy): void {
    const { epoch, lineage } = copyOf(source);
    const copy = { state: "replica", lineage, epoch, replicatedAtMs: source.createdAtMs } as const;
    const existing = this.#copies.get(source.name) ?? { ...source, copy };
    const own = copyOf(existing);
    const isBehind = own.lineage === lineage && Math.max(own.epoch, own.newerEpoch ?? 0) <= epoch;
    if (!isSpare(existing) || !isBehind || this.isInUse(source.name))
      throw preconditionError("the copy cannot become a replica");
    this.#copies.set(source.name, { ...source, createdAtMs: existing.createdAtMs, copy });
  }

  #activate(name: string, work: ActivateWork): void {
    const existing = this.#copies.get(name);
    if (existing !== undefined && isActivated(existing, work)) return;
    const record = work.stagedId === "" ? this.#find(name) : this.#install(name, work);
    this.staged.delete(work.stagedId);
    if (work.stagedId === "" && copyOf(record).state === "replica") {
      this.#world.checks.promoted(name);
      this.#world.writes?.promoted({ volume: name, lastWrite: record.lastWrite });
    }
    const unusedSinceMs = work.stagedId !== "" && !("size" in record.options) ? 0 : undefined;
    this.#copies.set(name, {
      ...record,
      copy: { state: "active", lineage: work.lineage, epoch: work.epoch, unusedSinceMs },
    });
  }

  #install(name: string, work: ActivateWork): Copy {
    const { checks } = this.#world;
    const { copy: staged, isInPlace = false } = this.staged.get(work.stagedId) ?? {};
    if (staged?.name !== name) throw preconditionError("the staged copy does not exist");
    if (isInPlace) return this.#find(name);
    const data = { volume: name, nodeId: this.#nodeId, dataId: staged.dataId };
    const isRestore = staged.dataId === work.stagedId;
    if (isRestore) checks.installing(data);
    this.#checkReplaceable(name, work);
    const existing = this.#copies.get(name);
    if (isRestore)
      checks.installed(data, { replacesData: existing !== undefined && !isSupersededIn(existing, work.lineage) });
    return this.#newCopy(staged);
  }

  #checkReplaceable(name: string, { lineage, overwrite }: Pick<ActivateWork, "lineage" | "overwrite">): void {
    const existing = this.#copies.get(name);
    if (this.isInUse(name) || (existing !== undefined && !overwrite && !isSupersededIn(existing, lineage)))
      throw preconditionError("the volume cannot be replaced");
  }

  /** Once the current copy is deleted, a state from before its first report may start the task on a new volume. */
  #expire(name: string): void {
    const copy = this.#copies.get(name);
    this.remove(name);
    if (copy !== undefined && !isSpare(copy) && !this.#copies.has(name))
      this.#world.writes?.allow({ volume: name, lastWrite: "" });
  }

  #retire(name: string, work: RetireWork): void {
    const record = this.#copies.get(name);
    if (record === undefined || copyOf(record).epoch >= work.epoch) return;
    if (!["", work.lineage].includes(copyOf(record).lineage)) throw preconditionError("the copy is unrelated");
    this.#copies.set(name, { ...record, copy: retiredCopy(record, work, copyOf(record).unusedSinceMs !== undefined) });
  }

  #newCopy(values: Pick<Copy, "dataId" | "lastWrite" | "name" | "options">): Copy {
    return { ...values, createdAtMs: Math.floor(EPOCH_MS + this.#world.scheduler.nowMs), labels: {}, containerId: "" };
  }

  #current(name: string): Copy {
    if (isSpare(this.#find(name))) throw preconditionError("the copy is not the current one");
    return this.#find(name);
  }

  #find(name: string): Copy {
    const copy = this.#copies.get(name);
    if (copy === undefined) throw preconditionError("the volume does not exist");
    return copy;
  }

  isInUse(name: string): boolean {
    return this.#world.hosts.usersOf(name).some(({ nodeId }) => nodeId === this.#nodeId);
  }
}
