// Keeps a lease for each group of volumes with automatic failover, and promotes the standby of a home that stays down.
// Invariant: only the standby of an armed lease is promoted. The node waits for the lease to expire, so a home that is
// wrongly taken for dead costs writes, but never makes a second writer.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, type StepResult, type TimedRun, visit } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { WakeTimes } from "../../passes/wake-times.ts";
import { isHome } from "../copies.ts";
import { createJob } from "../jobs.ts";
import { mayBeReturnedTo } from "../moves/protected-source.ts";
import { expireJobOf, isExpireJob } from "./expiry.ts";
import { type FailoverGroup, type GroupFinder, groupFinder } from "./group.ts";
import { isLease, leaseOf, leasedNames } from "./leases.ts";
import { currentLostWrites } from "./lost-writes.ts";
import { planProtection } from "./protection.ts";
import { shutdownMove } from "./shutdown.ts";
import { takeOver } from "./take-over.ts";

/** A change of one of these may affect any volume. */
const SHARED_KINDS: ReadonlySet<string> = new Set(["node", "service", "cluster", "volumeMove"]);

interface GroupRun extends TimedRun {
  readonly groupOf: GroupFinder;
  /** The IDs of the homes whose group has had its step. */
  readonly done: Set<string>;
}

export class FailoverPass implements Pass {
  readonly name = "failover";
  readonly #newId: NewId;
  /** Volume names. */
  readonly #dirty = new Set<string>();
  /** The volumes that use automatic failover, with the IDs of the nodes that have a copy. */
  readonly #watched = new Map<string, readonly string[]>();
  readonly #wakes = new WakeTimes();
  #hasNewService = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    const { kind, object } = event;
    if (kind === "volume") for (const name of [object.name, ...(object.protection?.group ?? [])]) this.#dirty.add(name);
    else if (kind === "volumeJob" && (isLease(object) || isExpireJob(object) || this.#watched.has(object.volume)))
      for (const name of leasedNames(object)) this.#dirty.add(name);
    else if (kind === "volumeRestore" && this.#watched.has(object.volume)) this.#dirty.add(object.volume);
    else if (kind === "service") this.#hasNewService ||= object.spec.task.container.mounts.some(failsOver);
    const isShared = SHARED_KINDS.has(kind) || changesHomes(event);
    for (const [name, nodeIds] of this.#watched)
      if (kind === "task" ? nodeIds.includes(object.nodeId) : isShared) this.#dirty.add(name);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (this.#hasNewService) for (const { name } of tx.volumes.all().filter(isHome)) this.#dirty.add(name);
    this.#hasNewService = false;
    this.#wakes.moveDue(now, this.#dirty);
    const run = { now, limit, stalls, groupOf: groupFinder(tx), done: new Set<string>() };
    return visit(tx, this.#dirty, (name) => this.#volume(tx, name, run)) ? this.#wakes.next() : now;
  }

  #volume(tx: WriteTx, name: string, run: GroupRun): StepResult {
    const orphans = tx.volumeJobs.byVolume(name).filter((job) => isOrphan(tx, job));
    if (orphans.length > 0 && !tx.fits(run.limit, orphans)) return "full";
    for (const { id } of orphans) tx.volumeJobs.remove(id);
    if (!tx.volumes.byName(name).every((copy) => tidy(tx, copy, run))) return "full";
    for (const copy of tx.volumes.byName(name)) {
      const group = run.done.has(copy.id) ? undefined : run.groupOf(copy);
      if (group !== undefined && !this.#group(tx, group, run)) return "full";
    }
    const copies = tx.volumes.byName(name);
    const nodeIds = copies.map(({ nodeId }) => nodeId);
    if (copies.some((copy) => (copy.protection ?? copy.lostWrites) !== undefined)) this.#watched.set(name, nodeIds);
    else this.#watched.delete(name);
    return copies.length;
  }

  /** Returns false if the transaction is full. */
  #group(tx: WriteTx, group: FailoverGroup, run: GroupRun): boolean {
    const { homes } = group;
    const [owner] = homes;
    const { created, isDue, kept, protection, wakeAtMs } = planProtection(tx, group, run.stalls);
    const changed = homes.filter((home) => !equalValues(protection, home.protection));
    const ended = [...new Set(homes.flatMap((home) => jobsOf(tx, home)))].filter((job) => !kept.includes(job));
    const jobs = created.map((job) => ({ ...job, id: this.#newId() }));
    const beginsShutdown = protection.shuttingDown && homes.some((home) => home.protection?.shuttingDown === false);
    const move = beginsShutdown ? shutdownMove(tx, owner, { newId: this.#newId, now: run.now }) : undefined;
    const writes = [...changed, ...ended, ...jobs, ...(move === undefined ? [] : [move])];
    if (writes.length > 0 && !tx.fits(run.limit, writes)) return false;
    for (const home of changed) tx.volumes.update({ ...home, protection });
    for (const { id } of ended) tx.volumeJobs.remove(id);
    for (const job of jobs) createJob(tx, job);
    if (move !== undefined) tx.volumeMoves.create({ ...move, author: tx.author });
    // A wake that turns out to be needless is harmless, so an earlier one stays.
    if (wakeAtMs !== undefined)
      this.#wakes.set(owner.name, Math.min(wakeAtMs, this.#wakes.get(owner.name) ?? Infinity));
    if (isDue && !takeOver(tx, group, protection)) return false;
    for (const { id } of homes) run.done.add(id);
    return true;
  }
}

/** A home that comes or goes can change the links of any group. */
function changesHomes({ action, kind, object, old }: StoreEvent): boolean {
  if (kind !== "volume") return false;
  return action === "update" ? !equalValues(object.homeOf, old?.homeOf) : isHome(object);
}

function isOrphan(tx: ReadTx, job: NormalizedVolumeJob): boolean {
  if (job.work?.$case === "expireLease") return tx.volumeJobs.get(job.work.value.leaseId) === undefined;
  return isLease(job) && tx.volumes.get(job.ownerId) === undefined;
}

/** The lease that covers the copy, and its expire job. */
function jobsOf(tx: ReadTx, copy: NormalizedVolumeCopy): readonly NormalizedVolumeJob[] {
  const lease = leaseOf(tx, copy);
  return [lease, lease && expireJobOf(tx, lease)].filter((job) => job !== undefined);
}

/** Updates the copy's lost writes, and ends its protection unless it is in a group. Returns false if `tx` is full. */
function tidy(tx: WriteTx, copy: NormalizedVolumeCopy, { groupOf, limit }: GroupRun): boolean {
  const isMember = groupOf(copy) !== undefined;
  const next = { ...copy, lostWrites: currentLostWrites(tx, copy), protection: isMember ? copy.protection : undefined };
  const isSame = equalValues(next.lostWrites, copy.lostWrites) && next.protection === copy.protection;
  const ended = isMember || mayBeReturnedTo(tx, copy) ? [] : jobsOf(tx, copy);
  if (isSame && ended.length === 0) return true;
  if (!tx.fits(limit, [next, ...ended])) return false;
  if (!isSame) tx.volumes.update(next);
  for (const { id } of ended) tx.volumeJobs.remove(id);
  return true;
}
