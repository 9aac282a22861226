// The one model of a node's volumes, and of what each kind of job does to them. The agent's own rules decide every
// change of a copy's state. The fake clusters and the simulator decide only when jobs run, fail and are reported.

import assert from "node:assert/strict";
import {
  checkSendable,
  diskOf,
  isActivated,
  isSpare,
  isSupersededIn,
  retiredCopy,
  sealedCopy,
  whyNotReceivable,
} from "../../../agent/volume/copy-rules.ts";
import { type VolumeRecord, copyOf } from "../../../agent/volume/record.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type {
  ActivateWork,
  ConvertWork,
  CopyWork,
  RestoreWork,
  RetireWork,
  ScrubWork,
  VolumeJob,
} from "../../../proto/gen/volume-jobs.ts";
import type { VolumeDisk } from "../../../proto/gen/volumes.ts";
import { sizedOptions, storedOptions } from "../../../proto/model/volume/sized.ts";

type Options = VolumeRecord["options"];

export interface Copy extends VolumeRecord {
  /** The ID of the task or restore that created the data. */
  readonly dataId: string;
  /** Identifies the last write. It is marked in a copy that was taken while a container used the volume. */
  readonly lastWrite: string;
  /** What a test has stored in the volume. Unlike the two above, it is the same after a restore. */
  readonly content?: string | undefined;
  /** What the node reports besides the copy's state, such as its size. */
  readonly details: Partial<VolumeDisk>;
}

/** What surrounds the disk. */
export interface DiskHost {
  nowMs(): number;
  isInUse(name: string): boolean;
  peer(nodeId: string): NodeDisk;
  /** Returns the options of the volume that was backed up. Throws a SwarmError if the backup does not exist. */
  backupOptions(name: string, snapshotId: string): Options;
  /** These observe an activation. An installation may still be rejected after `onInstalling`. */
  onPromoted?(replica: Copy): void;
  onInstalling?(staged: Copy, work: ActivateWork): void;
  onInstalled?(staged: Copy, work: ActivateWork, replaced: Copy | undefined): void;
}

export function reportedDisk(copy: Copy): VolumeDisk {
  const { diverged, epoch, lineage, state } = diskOf(copy);
  const { replicatedAtMs = 0 } = copyOf(copy);
  return { ...diskOf(copy), ...copy.details, diverged, epoch, lineage, state, replicatedAtMs };
}

export class NodeDisk {
  /** By volume name. */
  readonly copies: Map<string, Copy> = new Map();
  /** By staged ID, the copies that are ready to install. */
  readonly staged: Map<string, { readonly copy: Copy; readonly isInPlace?: boolean }> = new Map();
  readonly #host: DiskHost;

  constructor(host: DiskHost) {
    this.#host = host;
  }

  /** Returns a copy that is not stored yet. */
  newCopy({ dataId, name, options }: Pick<Copy, "dataId" | "name" | "options">): Copy {
    const record = { name, options, createdAtMs: this.#host.nowMs(), labels: {}, containerId: "" };
    return { ...record, dataId, lastWrite: "", details: sizeOf(options) };
  }

  /** Stores the copy as a container leaves it. */
  use(copy: Copy, lastWrite: string = copy.lastWrite): void {
    this.copies.set(copy.name, { ...copy, copy: { ...copyOf(copy), unusedSinceMs: undefined }, lastWrite });
  }

  /** A node deletes a staged copy as soon as no job names it. */
  keepStaged(ids: readonly (string | undefined)[]): void {
    for (const id of this.staged.keys()) if (!ids.includes(id)) this.staged.delete(id);
  }

  /** Whether the job has to wait for the volume's containers to exit. */
  isWaiting({ volume, work }: VolumeJob): boolean {
    return work?.$case === "convert" && work.value.final && this.#host.isInUse(volume);
  }

  /** Does the job's work, or one round of a lasting job's. Throws a SwarmError if the job fails. */
  run(job: VolumeJob): void {
    const { volume, work } = job;
    if (work?.$case === "backup") this.current(volume);
    else if (work?.$case === "snapshot") for (const name of work.value.volumes) this.current(name);
    else if (work?.$case === "restore") this.#download(volume, work.value);
    else if (work?.$case === "restoreTest") this.#host.backupOptions(volume, work.value.snapshotId);
    else if (work?.$case === "scrub") this.#scrub(work.value);
    else if (work?.$case === "activate") this.#activate(volume, work.value);
    else if (work?.$case === "remove") this.remove(volume);
    else if (work?.$case === "resize") this.#resize(volume, work.value.capacityBytes);
    else if (work?.$case === "limitGrowth") this.#limitGrowth(volume, work.value.limitBytes);
    else if (work?.$case === "convert") this.#convert(volume, work.value);
    else if (work?.$case === "retire") this.#retire(volume, work.value);
    else if (work?.$case === "copy") this.#copy(this.pull(job, work.value), work.value);
    else if (work?.$case === "replicate") this.receive(this.pull(job, { epoch: work.value.epoch, final: false }));
    else
      assert.ok(["reserve", "lease", "expireLease"].includes(work?.$case ?? ""), `the model has no ${work?.$case} job`);
  }

  remove(name: string): void {
    this.#checkIdle(name);
    this.copies.delete(name);
  }

  /** Returns a snapshot of the copy on the job's peer, which a final round seals first. */
  pull({ peerNodeId, volume }: VolumeJob, { epoch, final }: Pick<CopyWork, "epoch" | "final">): Copy {
    const peer = this.#host.peer(peerNodeId);
    const source = peer.#find(volume);
    checkSendable(source, { epoch, lineage: undefined });
    if (final) {
      peer.#checkIdle(volume);
      peer.copies.set(volume, { ...source, copy: sealedCopy(source, epoch) });
    }
    const lastWrite = source.lastWrite + (peer.#host.isInUse(volume) ? " (in part)" : "");
    return { ...source, lastWrite, createdAtMs: this.#host.nowMs() };
  }

  /** Stores a snapshot in the replica, which it creates if necessary. */
  receive(snapshot: Copy): void {
    const { name } = snapshot;
    const { epoch, lineage } = copyOf(snapshot);
    const copy = { state: "replica", lineage, epoch, replicatedAtMs: snapshot.createdAtMs } as const;
    const existing = this.copies.get(name) ?? { ...snapshot, copy };
    const refusal = whyNotReceivable(existing, { epoch, lineage });
    if (refusal !== undefined) throw preconditionError(refusal);
    this.#checkIdle(name);
    this.copies.set(name, { ...snapshot, createdAtMs: existing.createdAtMs, copy });
  }

  /** Returns the copy, unless another node is known to have the current one. */
  current(name: string): Copy {
    const copy = this.#find(name);
    if (isSpare(copy)) throw preconditionError("the copy is not the current one");
    return copy;
  }

  #download(name: string, { options: own, snapshotId, stagedId }: RestoreWork): void {
    const options = { ...this.#host.backupOptions(name, snapshotId), ...own };
    this.staged.set(stagedId, { copy: { ...this.newCopy({ name, options, dataId: stagedId }), lastWrite: stagedId } });
  }

  /** Marks the last write of each copy that a command mounts. */
  #scrub({ commands }: ScrubWork): void {
    for (const { source: id } of commands.flatMap(({ container }) => container?.mounts ?? [])) {
      const { copy } = this.staged.get(id) ?? assert.fail(`a scrub mounts ${id}, which is not staged`);
      this.staged.set(id, { copy: { ...copy, lastWrite: `${copy.lastWrite} (scrubbed)` } });
    }
  }

  #copy(source: Copy, { final, sized, stagedId }: CopyWork): void {
    const { lineage } = copyOf(source);
    const { name = source.name } = this.staged.get(stagedId)?.copy ?? {};
    assert.ok(name === source.name, `volumes ${name} and ${source.name} are copied into one directory`);
    const existing = this.copies.get(name);
    const isInPlace = sized && existing !== undefined && isSpare(existing) && copyOf(existing).lineage === lineage;
    if (isInPlace) this.receive(source);
    else this.#checkReplaceable(name, { lineage, overwrite: false });
    if (final) this.staged.set(stagedId, { copy: source, isInPlace });
  }

  #resize(name: string, capacityBytes: number): void {
    const copy = this.current(name);
    if (!isSized(copy)) throw preconditionError("the volume was created without a size");
    if (capacityBytes > (copy.details.capacityBytes ?? 0))
      this.copies.set(name, { ...copy, details: { ...copy.details, capacityBytes } });
  }

  #limitGrowth(name: string, limitBytes: number): void {
    const copy = this.current(name);
    const { growthLimitBytes: _, ...fixed } = copy.details;
    const growthLimitBytes = Math.max(limitBytes, fixed.capacityBytes ?? 0);
    this.copies.set(name, { ...copy, details: limitBytes === 0 ? fixed : { ...fixed, growthLimitBytes } });
  }

  #convert(name: string, { final, options }: ConvertWork): void {
    const copy = this.current(name);
    if (!final || isSized(copy)) return;
    this.#checkIdle(name);
    this.use({ ...copy, options, details: { ...copy.details, ...sizeOf(options) } });
  }

  #activate(name: string, work: ActivateWork): void {
    const { epoch, lineage, stagedId } = work;
    const existing = this.copies.get(name);
    if (existing !== undefined && isActivated(existing, work)) return;
    const record = stagedId === "" ? this.#find(name) : this.#install(name, work);
    this.staged.delete(stagedId);
    if (stagedId === "" && copyOf(record).state === "replica") this.#host.onPromoted?.(record);
    const unusedSinceMs = stagedId !== "" && !isSized(record) ? this.#host.nowMs() : undefined;
    this.copies.set(name, { ...record, copy: { state: "active", lineage, epoch, unusedSinceMs } });
  }

  #install(name: string, work: ActivateWork): Copy {
    const { copy: staged, isInPlace = false } = this.staged.get(work.stagedId) ?? {};
    if (staged?.name !== name) throw preconditionError("the received copy is missing");
    if (isInPlace) return this.#find(name);
    this.#host.onInstalling?.(staged, work);
    this.#checkReplaceable(name, work);
    this.#host.onInstalled?.(staged, work, this.copies.get(name));
    return { ...staged, createdAtMs: this.#host.nowMs() };
  }

  #retire(name: string, work: RetireWork): void {
    const record = this.copies.get(name);
    if (record === undefined || copyOf(record).epoch >= work.epoch) return;
    const isUntouched = !work.diverged && copyOf(record).unusedSinceMs !== undefined;
    this.copies.set(name, { ...record, copy: retiredCopy(record, work, isUntouched) });
  }

  /** Every copy of the model has data. */
  #checkReplaceable(name: string, { lineage, overwrite }: Pick<ActivateWork, "lineage" | "overwrite">): void {
    const existing = this.copies.get(name);
    this.#checkIdle(name);
    if (existing !== undefined && !overwrite && !isSupersededIn(existing, lineage))
      throw preconditionError(`the node already has a volume ${name} with data of its own`);
  }

  #checkIdle(name: string): void {
    if (this.#host.isInUse(name)) throw preconditionError("a container uses the volume");
  }

  #find(name: string): Copy {
    const copy = this.copies.get(name);
    if (copy === undefined) throw preconditionError("the volume is missing");
    return copy;
  }
}

function sizeOf(options: Options): Partial<VolumeDisk> {
  const sized = sizedOptions(storedOptions(options));
  // Like a deployer's volume, it waits for the leader's limit.
  return { ...sized, ...(sized?.growthLimitBytes !== undefined && { growthLimitBytes: sized.capacityBytes }) };
}

function isSized({ details }: Copy): boolean {
  return (details.capacityBytes ?? 0) > 0;
}
