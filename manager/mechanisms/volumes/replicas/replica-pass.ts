// Keeps the replicate and resize jobs of sized volumes as their options require. The jobs follow the home, because they
// belong to its record and name its epoch. It also completes the cancellation of growths and failovers, and
// runs the conversions that give plain volumes a size.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { lineageOf, awaitsCancellation } from "../../../../proto/model/volume/epoch.ts";
import { hasFailed } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, type Run, type StepResult, type TimedRun, earlier, visit } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { ConversionSteps } from "../conversion/steps.ts";
import { activateCopy, activationWrites } from "../epochs/activate.ts";
import { awaitedReports } from "../epochs/conflicts.ts";
import { type GroupFinder, groupFinder } from "../failover/group.ts";
import { createJob } from "../jobs.ts";
import { mayBeReturnedTo } from "../moves/protected-source.ts";
import { continueCancellation } from "./cancel-failover.ts";
import { type Source, desiredJobs, isVolumeReplicaJob, sourcesOf } from "./jobs.ts";
import { type Replication, planReplication } from "./replication.ts";
import { checkedTimeOf, mayGrow, pendingGrowthOf, sizeCheckFor, sizeCheckOf } from "./size-check.ts";
import { copyChangeOf } from "../operations/sources.ts";
import type { DesiredJob } from "./desired-job.ts";

/** The delay before a failed replicate job is replaced. A failed growth is never repeated. */
const RETRY_MS = 60_000;
/** A change of one of these may affect any sized volume. */
const SHARED_KINDS: ReadonlySet<string> = new Set(["node", "service", "cluster", "volumeMove"]);

interface GroupRun extends TimedRun {
  readonly groupOf: GroupFinder;
  /** By the ID of each home. */
  readonly done: Map<string, Replication>;
}

export class VolumeReplicaPass implements Pass {
  readonly name = "replicas";
  readonly #newId: NewId;
  /** Volume names. */
  readonly #dirty = new Set<string>();
  /** When to recheck each name that has a sized copy, or Infinity. */
  readonly #sized = new Map<string, UnixMs>();
  readonly #conversions: ConversionSteps;
  #isAllDirty = false;

  constructor(newId: NewId) {
    this.#newId = newId;
    this.#conversions = new ConversionSteps(newId);
  }

  observe(event: StoreEvent): void {
    this.#conversions.observe(event);
    if (event.kind === "volume") {
      const { disk, name } = event.object;
      if ((disk?.capacityBytes ?? 0) > 0 || this.#sized.has(name)) this.#dirty.add(name);
    } else if (event.kind === "volumeJob") {
      if (isVolumeReplicaJob(event.object) || this.#sized.has(event.object.volume))
        for (const name of groupOfJob(event.object)) this.#dirty.add(name);
    } else this.#isAllDirty ||= SHARED_KINDS.has(event.kind);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    for (const [name, at] of this.#sized) if (this.#isAllDirty || at <= now) this.#dirty.add(name);
    this.#isAllDirty = false;
    const run = { now, limit, stalls, groupOf: groupFinder(tx), done: new Map<string, Replication>() };
    if (!visit(tx, this.#dirty, (name) => this.#volume(tx, name, run))) return now;
    const times = [...this.#sized.values()].filter((at) => at !== Infinity);
    return earlier([...times, this.#conversions.run(tx, { now, limit })]);
  }

  #volume(tx: WriteTx, name: string, run: GroupRun): StepResult {
    const copies = tx.volumes.byName(name);
    if (copies.some(({ disk }) => (disk?.capacityBytes ?? 0) > 0)) this.#sized.set(name, Infinity);
    else this.#sized.delete(name);
    const cancelled = copies.find(awaitsCancellation);
    if (cancelled !== undefined && !continueCancellation(tx, cancelled, run.limit)) return "full";
    const sources = sourcesOf(tx, name);
    for (const job of tx.volumeJobs.byVolume(name).filter(isVolumeReplicaJob)) {
      if (sources.some(({ home }) => home.id === job.ownerId)) continue;
      if (job.work?.$case === "replicate" && mayBeReturnedTo(tx, tx.volumes.get(job.ownerId))) continue;
      if (!tx.fits(run.limit, [job])) return "full";
      tx.volumeJobs.remove(job.id);
    }
    const isDone = sources.every((source) => this.#group(tx, source, run) && startLineage(tx, source, run));
    return isDone ? copies.length : "full";
  }

  /** The volumes of a failover group are placed together, once per run. Returns false if the transaction is full. */
  #group(tx: WriteTx, source: Source, run: GroupRun): boolean {
    const planned = run.done.get(source.home.id);
    if (planned !== undefined) return this.#jobs(tx, source, planned, run);
    const sources = run
      .groupOf(source.home)
      ?.homes.flatMap(({ id, name }) => sourcesOf(tx, name).filter(({ home }) => home.id === id));
    const replication = planReplication(tx, sources ?? [source], run.stalls);
    for (const { home } of replication.sources) run.done.set(home.id, replication);
    return replication.sources.every((each) => this.#jobs(tx, each, replication, run));
  }

  /** Returns false if the transaction is full. */
  #jobs(tx: WriteTx, source: Source, { jobs: replicate, recheckAtMs }: Replication, { limit, now }: Run): boolean {
    const { home } = source;
    const { id, name } = home;
    const jobs = desiredJobs(tx, source, replicate);
    const stored = tx.volumeJobs.byOwner(id).filter(isVolumeReplicaJob);
    const kept = stored.filter((job) => retryTimeOf(job) > now && jobs.some((desired) => isSame(job, desired)));
    const abortsGrowth = stored.some((job) => !kept.includes(job) && mayGrow(job, home));
    const check = abortsGrowth ? undefined : sizeCheckOf(tx, home);
    const checkedAtMs = check === undefined ? Infinity : checkedTimeOf(check, home);
    const removed = stored.filter((job) => (job === check ? checkedAtMs <= now : !kept.includes(job)));
    const created = [...jobs, ...(abortsGrowth ? [sizeCheckFor(home)] : [])]
      .filter((desired) => !kept.some((job) => isSame(job, desired)))
      .map((desired) => ({ ...desired, id: this.#newId() }));
    if (!tx.fits(limit, [...removed, ...created])) return false;
    for (const job of removed) tx.volumeJobs.remove(job.id);
    for (const job of created) createJob(tx, job);
    this.#sized.set(
      name,
      Math.min(this.#sized.get(name) ?? Infinity, recheckAtMs, checkedAtMs, ...kept.map(retryTimeOf)),
    );
    return true;
  }
}

/**
 * Gives a home its first epoch, because replicas are identified by their lineage. During a held restore, that epoch
 * could outrank a newer copy that has not been reported yet. Returns false if the transaction is full.
 */
function startLineage(tx: WriteTx, { home, options }: Source, { limit, now }: Run): boolean {
  if (options.replicas <= 1 || lineageOf(home) !== "" || home.missing) return true;
  if ((restoreHoldOf(tx) ?? awaitedReports(tx)) !== undefined || copyChangeOf(tx, home.name) !== undefined) return true;
  // An activation would interrupt the growth.
  if (options.capacityBytes > (home.disk?.capacityBytes ?? 0) || pendingGrowthOf(tx, home) !== undefined) return true;
  const activation = { services: home.homeOf, now };
  if (!tx.fits(limit, activationWrites(tx, home, activation))) return false;
  activateCopy(tx, home, activation);
  return true;
}

function groupOfJob({ volume, work }: NormalizedVolumeJob): readonly string[] {
  return [volume, ...(work?.$case === "replicate" ? work.value.group : [])];
}

function isSame(job: NormalizedVolumeJob, desired: DesiredJob): boolean {
  return job.nodeId === desired.nodeId && equalValues(job.work, desired.work);
}

function retryTimeOf(job: NormalizedVolumeJob): UnixMs {
  return hasFailed(job) && job.work?.$case === "replicate" ? job.status.changedAtMs + RETRY_MS : Infinity;
}
