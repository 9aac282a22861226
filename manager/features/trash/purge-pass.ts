// Has the nodes delete the volumes that are marked for purging, and drops the records of a removed node. That node
// keeps the data, and reports it again if it rejoins.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../../mechanisms/passes/pass.ts";
import { WakeTimes } from "../../mechanisms/passes/wake-times.ts";
import { type VolumeItem, isVolumeItem } from "../../mechanisms/trash/items.ts";
import { createJob, hasSucceeded, isFinished, removeJobsOf } from "../../mechanisms/volumes/jobs.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { isReachable } from "./rows.ts";

const RETRY_MS = 30_000;

export class VolumePurgePass implements Pass {
  readonly name = "trashed volumes";
  readonly #newId: NewId;
  /** All keys are the IDs of items. */
  readonly #dirty = new Set<string>();
  /** Those that wait for a node or a restore. */
  readonly #waiting = new Set<string>();
  readonly #wakes = new WakeTimes();
  readonly #removedNodes = new Set<string>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ action, kind, object }: StoreEvent): void {
    if (kind === "trashItem" && isVolumeItem(object)) this.#dirty.add(object.id);
    else if (kind === "volumeJob" && object.work?.$case === "purge") this.#dirty.add(object.ownerId);
    else if (kind === "node" || kind === "volumeRestore") for (const id of this.#waiting) this.#dirty.add(id);
    if (kind === "node" && action === "remove") this.#removedNodes.add(object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    for (const nodeId of this.#removedNodes) for (const { id } of tx.trashItems.byNode(nodeId)) this.#dirty.add(id);
    this.#removedNodes.clear();
    this.#wakes.moveDue(now, this.#dirty);
    return visit(tx, this.#dirty, (id) => this.#item(tx, id, { now, limit })) ? this.#wakes.next() : now;
  }

  #item(tx: WriteTx, id: string, { limit, now }: Run): StepResult {
    const item = tx.trashItems.get(id);
    const jobs = tx.volumeJobs.byOwner(id);
    // The last is a placeholder for a new job.
    if (!tx.fits(limit, [item ?? { id }, ...jobs, { id: "" }])) return "full";
    this.#waiting.delete(id);
    if (item === undefined || !isVolumeItem(item)) removeJobsOf(tx, id);
    else if (tx.nodes.get(item.content.value.nodeId) === undefined || jobs.some(hasSucceeded)) {
      removeJobsOf(tx, id);
      tx.trashItems.remove(id);
    } else if (item.isPurging) this.#purge(tx, item, now);
    else this.#followRestore(tx, item);
    return 1;
  }

  #purge(tx: WriteTx, item: VolumeItem, now: UnixMs): void {
    const { entryId, nodeId } = item.content.value;
    const [job] = tx.volumeJobs.byOwner(item.id);
    if (job !== undefined && !isFinished(job)) return;
    const retryAtMs = job === undefined ? now : job.status.changedAtMs + RETRY_MS;
    if (!isReachable(tx, item)) this.#waiting.add(item.id);
    else if (now < retryAtMs) this.#wakes.set(item.id, retryAtMs);
    else {
      removeJobsOf(tx, item.id);
      // The job names no volume, because one of that name has nothing to do with the entry.
      const work = { $case: "purge", value: { entryId } } as const;
      createJob(tx, { id: this.#newId(), ownerId: item.id, nodeId, volume: "", work });
    }
  }

  /** Once a home is restored, its old replicas hold nothing else, and take the space of the new ones. */
  #followRestore(tx: WriteTx, item: VolumeItem): void {
    const phase = tx.volumeRestores.get(item.content.value.supersededBy)?.phase ?? Phase.FAILED;
    if (phase === Phase.COMPLETE) tx.trashItems.update({ ...item, isPurging: true });
    else if (phase !== Phase.FAILED) this.#waiting.add(item.id);
  }
}
