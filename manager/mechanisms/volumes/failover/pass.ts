// Keeps a lease for each volume with automatic failover, and promotes the standby of a home that stays down.
// Invariant: only the standby of an armed lease is promoted. The node waits for the lease to expire, so a home that is
// wrongly taken for dead costs writes, but never makes a second writer.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { VolumeProtection } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, type Run, type StepResult, type TimedRun, visit } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { WakeTimes } from "../../passes/wake-times.ts";
import { isHome } from "../copies.ts";
import { activationWrites } from "../epochs/activate.ts";
import { createJob } from "../jobs.ts";
import { isPausedByMove } from "../moves/protected-source.ts";
import { promote } from "../replicas/promote.ts";
import { promotionsOn } from "../replicas/promotion.ts";
import { isLease, leaseOf } from "./leases.ts";
import { currentLostWrites, lostBy } from "./lost-writes.ts";
import { planProtection } from "./protection.ts";
import { shutdownMove } from "./shutdown.ts";
import { volumeBlocker } from "../operations/sources.ts";

/** A change of one of these may affect any volume. */
const SHARED_KINDS: ReadonlySet<string> = new Set(["node", "service", "cluster", "volumeMove"]);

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

  observe({ kind, object }: StoreEvent): void {
    if (kind === "volume") this.#dirty.add(object.name);
    else if (kind === "volumeJob" && (isLease(object) || this.#watched.has(object.volume)))
      this.#dirty.add(object.volume);
    else if (kind === "service") this.#hasNewService ||= object.spec.task.container.mounts.some(failsOver);
    for (const [name, nodeIds] of this.#watched)
      if (kind === "task" ? nodeIds.includes(object.nodeId) : SHARED_KINDS.has(kind)) this.#dirty.add(name);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (this.#hasNewService) for (const { name } of tx.volumes.all().filter(isHome)) this.#dirty.add(name);
    this.#hasNewService = false;
    this.#wakes.moveDue(now, this.#dirty);
    const run = { now, limit, stalls };
    return visit(tx, this.#dirty, (name) => this.#volume(tx, name, run)) ? this.#wakes.next() : now;
  }

  #volume(tx: WriteTx, name: string, run: TimedRun): StepResult {
    for (const job of tx.volumeJobs.byVolume(name).filter(isLease)) {
      if (tx.volumes.get(job.ownerId) !== undefined) continue;
      if (!tx.fits(run.limit, [job])) return "full";
      tx.volumeJobs.remove(job.id);
    }
    if (!tx.volumes.byName(name).every((copy) => this.#reconcile(tx, copy, run))) return "full";
    const copies = tx.volumes.byName(name);
    const nodeIds = copies.map(({ nodeId }) => nodeId);
    if (copies.some((copy) => (copy.protection ?? copy.lostWrites) !== undefined)) this.#watched.set(name, nodeIds);
    else this.#watched.delete(name);
    this.#wakes.delete(name);
    for (const home of copies) {
      const { protection } = home;
      if (protection?.failoverAtMs === undefined) continue;
      if (protection.failoverAtMs > run.now)
        this.#wakes.set(name, Math.min(protection.failoverAtMs, this.#wakes.get(name) ?? Infinity));
      else if (!failOver(tx, home, protection, run)) return "full";
    }
    return copies.length;
  }

  /** Returns false if the transaction is full. */
  #reconcile(tx: WriteTx, copy: NormalizedVolumeCopy, run: TimedRun): boolean {
    const { created, kept, protection } = planProtection(tx, copy, run.stalls);
    const lostWrites = currentLostWrites(tx, copy);
    const isSame = equalValues(protection, copy.protection) && equalValues(lostWrites, copy.lostWrites);
    const next = isSame ? undefined : { ...copy, protection, lostWrites };
    const ended = kept === undefined ? leaseOf(tx, copy) : undefined;
    const lease = created && { ...created, id: this.#newId() };
    const beginsShutdown = protection?.shuttingDown === true && copy.protection?.shuttingDown === false;
    const move = beginsShutdown ? shutdownMove(tx, copy, { newId: this.#newId, now: run.now }) : undefined;
    const writes = [next, ended, lease, move].filter((each) => each !== undefined);
    if (writes.length > 0 && !tx.fits(run.limit, writes)) return false;
    if (next !== undefined) tx.volumes.update(next);
    if (ended !== undefined) tx.volumeJobs.remove(ended.id);
    if (lease !== undefined) createJob(tx, lease);
    if (move !== undefined) tx.volumeMoves.create({ ...move, author: tx.author });
    return true;
  }
}

/** Does nothing until the standby has reported and any move has failed. Returns false if the transaction is full. */
function failOver(tx: WriteTx, home: NormalizedVolumeCopy, protection: VolumeProtection, { limit, now }: Run): boolean {
  const standby = tx.nodes.get(protection.standbyNodeId);
  const overrides = isPausedByMove(tx, home) ? (["activation"] as const) : [];
  const blocker = volumeBlocker(tx, { kind: "failover", volume: home.name, isAutomatic: true, overrides });
  if (standby === undefined || blocker !== undefined) return true;
  const promotions = promotionsOn(tx, [home], standby);
  for (const promotion of typeof promotions === "string" ? [] : promotions) {
    const writes = activationWrites(tx, promotion.replica, { services: home.homeOf, now });
    if (!tx.fits(limit, [...writes, ...tx.volumeJobs.byOwner(home.id)])) return false;
    tx.volumes.update({ ...home, protection: undefined, lostWrites: lostBy(promotion, protection, now) });
    promote(tx, promotion, home.homeOf);
  }
  return true;
}
