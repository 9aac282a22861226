// The model of a node's earlier data: the snapshots of its volumes, and its trash. It runs the jobs of a NodeDisk, and
// keeps what they remove or replace.

import { isSpare, isSupersededIn } from "../../../agent/volume/copy-rules.ts";
import { copyOf } from "../../../agent/volume/record.ts";
import { notFound } from "../../../proto/base/errors.ts";
import {
  type Remover,
  Remover_Role as Role,
  TrashEntry,
  TrashedVolume_Cause as Cause,
} from "../../../proto/gen/trashed-volumes.ts";
import { HistorySnapshot, type NodeVolumeHistory } from "../../../proto/gen/volume-history.ts";
import type { ActivateWork, RestoreSource, RestoreWork, VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { ID_LENGTH } from "../../../proto/model/ids.ts";
import type { Copy, NodeDisk } from "./node-disk.ts";

interface Snapshot extends Pick<HistorySnapshot, "createdAtMs" | "id" | "kind"> {
  readonly copy: Copy;
}

export interface Trashed {
  readonly copy: Copy;
  readonly cause: Cause;
  readonly remover: Remover | undefined;
  readonly removedAtMs: number;
}

interface PastHost {
  nowMs(): number;
  peer(nodeId: string): NodePast;
  stackOf(volume: string): string | undefined;
}

export class NodePast {
  /** By entry ID. */
  readonly trash: Map<string, Trashed> = new Map();
  /** By volume, oldest first. */
  readonly #snapshots = new Map<string, readonly Snapshot[]>();
  /** By staged ID. */
  readonly #restores = new Map<string, RestoreWork>();
  readonly #disk: NodeDisk;
  readonly #host: PastHost;
  #count = 0;

  constructor(disk: NodeDisk, host: PastHost) {
    this.#disk = disk;
    this.#host = host;
  }

  /** Throws a SwarmError if the job fails. */
  run(job: VolumeJob): void {
    const { remover, volume, work } = job;
    const before = this.#disk.copies.get(volume);
    if (work?.$case === "scratch") throw notFound("the volume was removed or replaced");
    if (work?.$case === "purge") this.trash.delete(work.value.entryId);
    else if (work?.$case === "snapshot") for (const name of work.value.volumes) this.snapshot(name, work.value.id);
    else if (work?.$case === "restore") this.#stage(job, work.value);
    else if (work?.$case === "activate") this.#activate(job, work.value);
    else this.#disk.run(job);
    if (work?.$case !== "remove" || before === undefined) return;
    this.#snapshots.delete(volume);
    if (work.value.skipsTrash !== true) this.discard({ copy: before, cause: Cause.REMOVED, remover });
  }

  /** Whether the job holds a scratch copy of a snapshot, which it does for as long as the volume has that snapshot. */
  isLending({ volume, work }: VolumeJob): boolean {
    return (
      work?.$case === "scratch" && this.#snapshots.get(volume)?.some(({ id }) => id === work.value.snapshotId) === true
    );
  }

  /** With an ID it is a release's snapshot, and otherwise a timed one. */
  snapshot(volume: string, releaseId?: string): void {
    const id = releaseId ?? String((this.#count += 1)).padStart(12, "0");
    const earlier = this.#snapshots.get(volume) ?? [];
    if (earlier.some((each) => each.id === id)) return;
    const kind = releaseId === undefined ? "timed" : "release";
    const copy = this.#disk.current(volume);
    this.#snapshots.set(volume, [...earlier, { id, kind, copy, createdAtMs: this.#host.nowMs() }]);
  }

  discard(entry: Omit<Trashed, "removedAtMs">): void {
    this.trash.set(String((this.#count += 1)).padStart(ID_LENGTH, "0"), { ...entry, removedAtMs: this.#host.nowMs() });
  }

  /** Returns undefined if the node does not have the data. */
  read({ data }: RestoreSource): Copy | undefined {
    if (data?.$case !== "snapshot") return this.trash.get(data?.value ?? "")?.copy;
    const { id, volume } = data.value;
    return id === ""
      ? this.#disk.copies.get(volume)
      : this.#snapshots.get(volume)?.find((each) => each.id === id)?.copy;
  }

  history(volume: string): NodeVolumeHistory {
    const copy = this.#disk.copies.get(volume);
    const snapshots = (this.#snapshots.get(volume) ?? []).map(({ createdAtMs, id, kind }) =>
      HistorySnapshot.create({ createdAtMs, id, kind }),
    );
    const lineage = copy === undefined ? "" : copyOf(copy).lineage;
    return { snapshots, lineage, nowMs: this.#host.nowMs(), stack: this.#host.stackOf(volume) ?? "" };
  }

  /** The trash as the node reports it. */
  entries(): readonly TrashEntry[] {
    return [...this.trash].map(([id, { cause, copy, removedAtMs, remover }]) => {
      const { createdAtMs, details, name } = copy;
      const role = copyOf(copy).state === "replica" ? Role.REPLICA : Role.STALE;
      const lacksRole = isSpare(copy) && (remover?.role ?? Role.CURRENT) === Role.CURRENT;
      const { capacityBytes = 0 } = details;
      const volume = { cause, createdAtMs, capacityBytes, remover: lacksRole ? { ...remover, role } : remover };
      const ageMs = this.#host.nowMs() - removedAtMs;
      return TrashEntry.create({ id, name, ageMs, volume, stack: this.#host.stackOf(name) ?? "" });
    });
  }

  #stage(job: VolumeJob, work: RestoreWork): void {
    const { source, stagedId } = work;
    this.#restores.set(stagedId, work);
    if (source === undefined) this.#disk.run(job);
    if (source === undefined || this.#disk.staged.has(stagedId)) return;
    const found = this.#host.peer(source.nodeId).read(source);
    if (found === undefined) throw notFound("the snapshot or the entry of the trash is gone");
    const isMoved = source.data?.$case === "trashEntryId";
    const options = isMoved ? found.options : { ...(work.isFromOtherStack !== true && found.options), ...work.options };
    const copy = this.#disk.newCopy({ name: job.volume, options, dataId: stagedId });
    this.#disk.staged.set(stagedId, { copy: { ...copy, lastWrite: stagedId, content: found.content } });
  }

  #activate(job: VolumeJob, { lineage, overwrite, stagedId }: ActivateWork): void {
    const { nodeId, remover, volume } = job;
    const [before, staged] = [this.#disk.copies.get(volume), this.#disk.staged.get(stagedId)];
    const { keepsHistory = false, source } = this.#restores.get(stagedId) ?? {};
    const entryId = source?.data?.$case === "trashEntryId" ? source.data.value : undefined;
    if (staged !== undefined && entryId !== undefined && !this.trash.has(entryId))
      throw notFound("the volume is no longer in the trash");
    this.#disk.run(job);
    if (staged === undefined || staged.isInPlace === true || this.#disk.staged.has(stagedId)) return;
    this.trash.delete(entryId ?? "");
    const isOwnSnapshot =
      source?.nodeId === nodeId && source.data?.$case === "snapshot" && source.data.value.volume === volume;
    if (!keepsHistory && !isOwnSnapshot) this.#snapshots.delete(volume);
    if (before === undefined) return;
    const isRedundant = !overwrite && isSupersededIn(before, lineage) && copyOf(before).diverged !== true;
    if (!isRedundant) this.discard({ copy: before, cause: Cause.REPLACED, remover });
  }
}
