// Deletes the copies that an expiry or manager/mechanisms/volumes/first-data.ts has marked, however long their node is
// down, and unmarks a copy that has come into use again. It runs after the scheduler, so no node gets a task together
// with the job that deletes its volume.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { lacksTrash } from "../../../mechanisms/trash/nodes.ts";
import { isHome } from "../../../mechanisms/volumes/copies.ts";
import { awaitsFirstReport } from "../../../mechanisms/volumes/first-data.ts";
import { createJob, hasFailed, hasSucceeded, isFinished } from "../../../mechanisms/volumes/jobs.ts";
import { VolumeNames, currentAndPreviousMounts } from "../../../mechanisms/volumes/names.ts";
import { WakeTimes } from "../../../mechanisms/passes/wake-times.ts";

const RETRY_MS = 30_000;
/**
 * No volume has this creation time, so a job with it deletes nothing, and succeeds only if the volume does not exist.
 */
const UNREPORTED_AT_MS = 0;

export class DeletionPass implements Pass {
  readonly name = "expired data";
  readonly #newId: NewId;
  /** All keys are volume names, or "" for images. */
  readonly #dirty = new Set<string>();
  readonly #wakes = new WakeTimes();
  /** The IDs of the nodes with marked copies. */
  readonly #marked = new Map<string, readonly string[]>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind, object }: StoreEvent): void {
    if (kind === "volume" && (object.expiryId !== undefined || this.#marked.has(object.name)))
      this.#dirty.add(object.name);
    else if (kind === "volumeJob" && isOwn(object)) this.#dirty.add(object.volume);
    else if (kind === "node" || kind === "task")
      for (const [name, nodeIds] of this.#marked)
        if (nodeIds.includes(kind === "node" ? object.id : object.nodeId)) this.#dirty.add(name);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    this.#wakes.moveDue(now, this.#dirty);
    return visit(tx, this.#dirty, (name) => this.#volume(tx, name, { now, limit })) ? this.#wakes.next() : now;
  }

  #volume(tx: WriteTx, name: string, { limit, now }: Run): StepResult {
    const markedCopies = (): NormalizedVolumeCopy[] =>
      tx.volumes.byName(name).filter(({ expiryId }) => expiryId !== undefined);
    const jobs = tx.volumeJobs.byVolume(name).filter(isOwn);
    const hasContainer = jobs.some((job) => hasFailed(job) && job.status.why?.code === "volume-in-use");
    // A node reports no removal of a volume that it did not have, so the job's success also counts as the deletion.
    const isDeleted = ({ expiryId, nodeId }: NormalizedVolumeCopy): boolean =>
      jobs.some((job) => job.nodeId === nodeId && job.ownerId === expiryId && hasSucceeded(job));
    for (const copy of markedCopies()) {
      if (!tx.fits(limit, [copy])) return "full";
      if (hasContainer || isUsedAgain(tx, copy)) tx.volumes.update({ ...copy, expiryId: undefined });
      else if (copy.missing || !(copy.reported || awaitsFirstReport(copy)) || isDeleted(copy))
        tx.volumes.remove(copy.id);
    }
    const copies = markedCopies();
    if (copies.length === 0) this.#marked.delete(name);
    else
      this.#marked.set(
        name,
        copies.map(({ nodeId }) => nodeId),
      );
    for (const job of jobs) {
      const isObsolete = name === "" ? isFinished(job) : !copies.some((copy) => isJobFor(job, copy));
      if (!tx.fits(limit, [job])) return "full";
      if (isObsolete || (isFinished(job) && now >= job.status.changedAtMs + RETRY_MS)) tx.volumeJobs.remove(job.id);
      else if (isFinished(job)) this.#wakes.set(name, now + RETRY_MS);
    }
    // Replicas go last, because a standalone container may turn out to use the volume.
    const holdsReplicas = copies.some((copy) => !isVolumeReplica(copy) && !isOnDownNode(tx, copy));
    for (const copy of copies) {
      const { expiryId: ownerId = "", nodeId, stack = "" } = copy;
      const createdAtMs = awaitsFirstReport(copy) ? UNREPORTED_AT_MS : copy.createdAtMs;
      const mayYetCreate =
        awaitsFirstReport(copy) && tx.tasks.byService(ownerId).some((task) => task.nodeId === nodeId);
      const { remover, skipsTrash } = copy.markedRemoval ?? {};
      const awaitsUpgrade = remover?.isDeployer === true && skipsTrash !== true && lacksTrash(tx, nodeId);
      const isWaiting =
        isOnDownNode(tx, copy) || awaitsUpgrade || (holdsReplicas && isVolumeReplica(copy)) || mayYetCreate;
      if (isWaiting || jobs.some((job) => job.nodeId === nodeId)) continue;
      if (!tx.fits(limit, [copy])) return "full";
      const work = {
        $case: "remove",
        value: { stack, createdAtMs, waits: true, ...(skipsTrash === true && { skipsTrash }) },
      } as const;
      createJob(tx, { id: this.#newId(), ownerId, volume: name, nodeId, remover, work });
    }
    return copies.length + jobs.length;
  }
}

function isOwn({ work }: VolumeJob): boolean {
  return work?.$case === "removeImages" || (work?.$case === "remove" && work.value.waits);
}

function isJobFor({ nodeId, work }: VolumeJob, copy: NormalizedVolumeCopy): boolean {
  const isForUnreported = work?.$case === "remove" && work.value.createdAtMs === UNREPORTED_AT_MS;
  return nodeId === copy.nodeId && isForUnreported === awaitsFirstReport(copy);
}

/**
 * Whether a marked copy is needed again. The scheduler keeps tasks off a marked copy, but not if the volume's name
 * depends on the node, so the node's tasks are checked too.
 */
function isUsedAgain(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  const node = tx.nodes.get(copy.nodeId);
  if (isHome(copy) || copy.activation !== undefined || node === undefined) return true;
  const services = new VolumeNames(tx, currentAndPreviousMounts).on(node)(copy.name);
  return tx.tasks
    .byNode(node.id)
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state >= TaskState.ASSIGNED)
    .some(({ serviceName }) => services.includes(serviceName));
}
