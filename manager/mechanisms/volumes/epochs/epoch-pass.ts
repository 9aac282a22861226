// Brings the nodes' disks in line with the leader's decisions: it keeps an activate job for each pending activation,
// and a retire job for each copy that a newer one has replaced. It also ends the removals that an earlier leader left.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type VolumeJob, VolumeJobStatus, VolumeJobStatus_State } from "../../../../proto/gen/volume-jobs.ts";
import { VolumeDisk_State, type VolumeRetirement } from "../../../../proto/gen/volumes.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import {
  awaitsActivation,
  canBeRetired,
  diskStateOf,
  epochOf,
  lineageOf,
} from "../../../../proto/model/volume/epoch.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { WakeTimes } from "../../passes/wake-times.ts";
import { isHome, putCopies } from "../copies.ts";
import { REMOVAL_MS } from "../jobs.ts";
import { relativesOf } from "./blocked.ts";
import { followHighestEpoch } from "./follow.ts";
import { epochJobsOf, isEpochJob, jobFor } from "./jobs.ts";
import { wasUndone } from "./undo.ts";

/** The delay before another attempt grows with the age of the decision, between these limits. */
const RETRY_FIRST_MS = 2_000;
const RETRY_MAX_MS = 60_000;

type Work = Extract<VolumeJob["work"], { readonly $case: "activate" | "retire" }>;

export class EpochPass implements Pass {
  readonly name = "epochs";
  readonly #newId: NewId;
  /** Volume names. */
  readonly #dirty = new Set<string>();
  /** The names of which some copy has an epoch or a size. */
  readonly #known = new Set<string>();
  /** When to retry a job, by volume name. */
  readonly #wakes = new WakeTimes();
  #hasLostNode = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "volume") {
      const { name } = event.object;
      if (hasEpochs(event.object) || this.#known.has(name)) this.#dirty.add(name);
    } else if (event.kind === "volumeJob" && (isEpochJob(event.object) || isCommandRemoval(event.object)))
      this.#dirty.add(event.object.volume);
    // A volume restore waits until the homes have followed the highest epoch. A changed constraint or label may have
    // made that possible, so it is checked again.
    else if (event.kind === "volumeJob" && event.object.work?.$case === "restore") this.#dirty.add(event.object.volume);
    else if (event.kind === "node" && (event.action === "remove" || isDown(event.object))) this.#hasLostNode = true;
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    for (const name of this.#hasLostNode ? this.#known : []) this.#dirty.add(name);
    this.#hasLostNode = false;
    this.#wakes.moveDue(now, this.#dirty);
    const seen = visit(tx, this.#dirty, (name) => this.#volume(tx, name, { now, limit }));
    return seen ? this.#wakes.next() : now;
  }

  #volume(tx: WriteTx, name: string, run: Run): StepResult {
    this.#wakes.delete(name);
    const followed = followHighestEpoch(tx, name);
    if (!tx.fits(run.limit, followed)) return "full";
    putCopies(tx, followed);
    for (const job of tx.volumeJobs.byVolume(name)) {
      if (isCommandRemoval(job)) {
        const endsAtMs = job.meta.createdAtMs + REMOVAL_MS;
        if (endsAtMs > run.now) {
          this.#wakes.set(name, Math.min(endsAtMs, this.#wakes.get(name) ?? Infinity));
          continue;
        }
      } else if (!isEpochJob(job) || (tx.volumes.get(job.ownerId) ?? tx.volumeRestores.get(job.ownerId)) !== undefined)
        continue;
      if (!tx.fits(run.limit, [job])) return "full";
      tx.volumeJobs.remove(job.id);
    }
    const copies = tx.volumes.byName(name);
    if (copies.some(hasEpochs)) this.#known.add(name);
    else this.#known.delete(name);
    return copies.every((copy) => this.#copy(tx, copy, run)) ? copies.length : "full";
  }

  /** Returns false if the transaction is full. */
  #copy(tx: WriteTx, copy: NormalizedVolumeCopy, { limit, now }: Run): boolean {
    const jobs = epochJobsOf(tx, copy);
    const isSettled = isRetired(copy, jobs);
    const next = isSettled ? { ...copy, retirement: undefined } : copy;
    const work = tx.nodes.get(copy.nodeId) === undefined ? undefined : workFor(tx, next);
    const current = jobs.find((job) => work !== undefined && doesWork(job, work));
    const retryAt = current === undefined || work === undefined ? now : retryTimeOf(current, work, now);
    if (retryAt > now && retryAt !== Infinity)
      this.#wakes.set(copy.name, Math.min(retryAt, this.#wakes.get(copy.name) ?? Infinity));
    // The error stays visible until the next attempt reports. A node deletes a staged copy that no job names, so the
    // job is replaced in one transaction.
    const status = VolumeJobStatus.create({ error: current?.status.error ?? "" });
    const created = work === undefined || retryAt > now ? [] : [jobFor(copy, { id: this.#newId(), work, status })];
    const removed = jobs.filter((job) => job !== current || created.length > 0);
    if (!tx.fits(limit, [...(isSettled ? [next] : []), ...created, ...removed])) return false;
    if (isSettled) tx.volumes.update(next);
    for (const job of created) tx.volumeJobs.create(job);
    for (const { id } of removed) tx.volumeJobs.remove(id);
    return true;
  }
}

function isCommandRemoval({ work }: VolumeJob): boolean {
  return work?.$case === "remove" && !work.value.waits;
}

function hasEpochs({ activation, disk, retirement }: NormalizedVolumeCopy): boolean {
  return activation !== undefined || disk !== undefined || retirement !== undefined;
}

/** Whether the copy has a retirement that needs no more work. */
function isRetired(copy: NormalizedVolumeCopy, jobs: readonly NormalizedVolumeJob[]): boolean {
  const { retirement } = copy;
  if (retirement === undefined) return false;
  const work = { $case: "retire", value: retirement } as const;
  const isDone = jobs.some((job) => doesWork(job, work) && job.status.state === VolumeJobStatus_State.SUCCEEDED);
  return !canBeRetired(copy) || epochOf(copy) >= retirement.epoch || (isDone && lineageOf(copy) !== "");
}

function workFor(tx: ReadTx, copy: NormalizedVolumeCopy): Work | undefined {
  if (copy.activation !== undefined && awaitsActivation(copy)) return { $case: "activate", value: copy.activation };
  const value = copy.reported && !copy.missing && canBeRetired(copy) ? retirementOf(tx, copy) : undefined;
  return value && { $case: "retire", value: { ...value, diverged: value.diverged && !wasUndone(tx, copy) } };
}

/** A retired copy may be overwritten, so none is retired before its successor is on disk. */
function retirementOf(tx: ReadTx, copy: NormalizedVolumeCopy): VolumeRetirement | undefined {
  const { retirement } = copy;
  if (retirement !== undefined) {
    const isEarly = tx.volumes.byName(copy.name).some((o) => awaitsActivation(o) && epochOf(o) >= retirement.epoch);
    return isEarly ? undefined : retirement;
  }
  // The source of a volume's first move has no lineage that links it to its successor, and a restored state may lack
  // the move. So a stale, sealed copy without a lineage is compared with the volume's only home.
  const isMoved = copy.stale && diskStateOf(copy) === VolumeDisk_State.SEALED && lineageOf(copy) === "";
  const homes = isMoved ? tx.volumes.byName(copy.name).filter(isHome) : [];
  const active = (homes.length === 1 ? homes : relativesOf(tx, copy)).filter(
    (other) => !awaitsActivation(other) && diskStateOf(other) === VolumeDisk_State.ACTIVE,
  );
  const [newest = copy] = active.sort((a, b) => epochOf(b) - epochOf(a));
  const epoch = epochOf(newest);
  return epoch > epochOf(copy) ? { lineage: lineageOf(newest), epoch, diverged: true } : undefined;
}

function doesWork({ work }: VolumeJob, { $case, value }: Work): boolean {
  return work?.$case === $case && work.value.epoch === value.epoch && work.value.lineage === value.lineage;
}

/** A job that has succeeded is also repeated, if the node's report never shows its effect. */
function retryTimeOf({ meta, status }: NormalizedVolumeJob, { value }: Work, now: UnixMs): UnixMs {
  if (status.state < VolumeJobStatus_State.SUCCEEDED) return Infinity;
  const endedAtMs = Math.max(status.changedAtMs, meta.createdAtMs);
  // An end this far in the future was written by a leader whose clock was ahead, and is not waited for.
  if (endedAtMs > now + RETRY_MAX_MS) return now;
  if (status.state === VolumeJobStatus_State.SUCCEEDED) return endedAtMs + RETRY_MAX_MS;
  return endedAtMs + Math.min(RETRY_MAX_MS, Math.max(RETRY_FIRST_MS, (endedAtMs - value.epoch * 1_000) / 2));
}
