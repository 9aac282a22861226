// The standby daemon's side of short leases: it tells the keeper which to grant, how new the replicas are, and when to stop.
// Invariant: a lease has an order and a mark from before its first grant until it is closed and has expired.

import type { Clock } from "../../../../proto/base/clock.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { ExpireLeaseWork } from "../../../../proto/gen/volume-jobs.ts";
import { SHORT } from "../../../../proto/model/volume/lease.ts";
import { isBehind, snapshotMsOf } from "./granter.ts";
import type { OrderBook } from "./order-book.ts";
import { steadied } from "./steadied.ts";
import type { Board, GrantedLease, Ledger, Marks, StandbyOrder } from "./types.ts";

const POLL_MS = 50;
const STATUS_MS = 250;
/** A leader that has sent no job for a lease within this time has removed it. */
const UNCLAIMED_MS_MAX = 60_000;

export interface StandbyOrdersDeps {
  readonly book: Pick<OrderBook, "publish" | "standbys">;
  readonly board: Board;
  readonly marks: Marks;
  /** See LeaseGrantor. */
  readonly grantor: Readonly<Record<"forgetEarlierDaemon" | "wake", (volume: string) => void>>;
  readonly hasLeader: () => boolean;
  readonly bootMs: () => number;
  readonly clock: Clock;
}

export interface GrantStatus {
  /** Why the home does not arm the lease, or empty. Undefined until the home has been heard. */
  readonly problem: string | undefined;
  readonly isBehind: boolean;
}

export class StandbyOrders {
  readonly #deps: StandbyOrdersDeps;
  /** The IDs of the leases whose jobs are running. */
  readonly #claimed = new Set<string>();
  /** When there last was no leader, or a job ended. */
  #unsettledMs: number;

  constructor(deps: StandbyOrdersDeps) {
    this.#deps = deps;
    this.#unsettledMs = deps.bootMs();
  }

  /** Restores the orders from before a reboot. Call it first. */
  async load(): Promise<void> {
    const { book, marks } = this.#deps;
    for (const lease of await marks.list())
      if (!book.standbys.has(lease.id))
        book.standbys.set(lease.id, { ...lease, stamps: lease.volumes.map(() => null) });
  }

  /** Has the lease granted, and reports on it until the signal aborts. It stays granted until `release`. */
  async grant(lease: GrantedLease, report: (status: GrantStatus) => void, signal: AbortSignal): Promise<never> {
    const { board, book, clock, grantor, marks } = this.#deps;
    const { id, volumes } = lease;
    const steady = steadied(this.#deps.bootMs);
    if (!book.standbys.has(id)) {
      await marks.create(lease);
      book.standbys.set(id, { ...lease, found: "new", stamps: volumes.map(() => null) });
    }
    this.change(id, { releasedMs: undefined });
    // The job also ends when the node reconnects after --force-new-cluster, and may then never run again.
    using claim = new DisposableStack();
    claim.defer(() => {
      this.#claimed.delete(id);
      this.#unsettledMs = this.#deps.bootMs();
    });
    for (;;) {
      // An earlier run of the job may end after this one has started.
      this.#claimed.add(id);
      const order = book.standbys.get(id);
      if (order === undefined || order.end === "drop") throw preconditionError("the standby has ended the lease");
      const ledger = board.ledger(id).read();
      const latest = ledger?.latest;
      const snapshotMs = latest && snapshotMsOf(order, latest.clockId);
      if (latest !== undefined && (snapshotMs ?? -1) < latest.flushMs)
        for (const { name } of volumes) grantor.wake(name);
      const problem = latest && (snapshotMs === undefined ? "the replica has yet to catch up" : latest.problem);
      report({ problem, isBehind: steady(ledger !== undefined && isBehind(ledger)) });
      await clock.sleep(STATUS_MS, signal);
    }
  }

  /** Changes nothing once the lease has been dropped. */
  change(leaseId: string, change: Partial<Pick<StandbyOrder, "end" | "home" | "releasedMs" | "stamps">>): void {
    const { book } = this.#deps;
    const order = book.standbys.get(leaseId);
    if (order === undefined || order.end === "drop") return;
    book.standbys.set(leaseId, { ...order, ...change });
    book.publish();
  }

  /**
   * For a lease that the leader has removed. It is granted a little longer, because the home's daemon must run to disarm
   * it. That is safe, because a promotion closes it first.
   */
  release(leaseId: string): void {
    this.change(leaseId, { releasedMs: this.#deps.bootMs() });
  }

  /** Returns the function to call once the replica has on disk all that the home wrote before this call. */
  beginTransfer(volume: string, epoch: number): () => void {
    const { board, book, bootMs } = this.#deps;
    const begun = [...book.standbys.values()].flatMap(({ id, volumes }) => {
      // A lease outlasts the new epoch that a failed move gives its home.
      const index = volumes.findIndex((each) => each.name === volume && each.epoch <= epoch);
      if (index < 0) return [];
      const { clockId = "", sentMs = 0 } = board.ledger(id).read()?.latest ?? {};
      return { id, index, stamp: { clockId, sentMs, atMs: bootMs() } };
    });
    return () => {
      for (const { id, index, stamp } of begun) {
        const stamps = book.standbys.get(id)?.stamps.with(index, stamp);
        if (stamps !== undefined) this.change(id, { stamps });
      }
    };
  }

  /** Does an ExpireLeaseWork. */
  async expire({ leaseId, revokes }: ExpireLeaseWork, signal: AbortSignal): Promise<void> {
    const { board, book, bootMs, clock, grantor } = this.#deps;
    const end = revokes ? "revoke" : "expire";
    try {
      for (;;) {
        signal.throwIfAborted();
        const order = book.standbys.get(leaseId);
        if (order === undefined) throw preconditionError("the standby has no record of the lease");
        if (order.end !== end) this.change(leaseId, { end });
        const ledger = board.ledger(leaseId).read();
        if (ledger?.mark === "closed" && this.#isOver(ledger)) {
          for (const { name } of order.volumes) grantor.forgetEarlierDaemon(name);
          return;
        }
        const isDue = bootMs() >= (ledger?.expiresMs ?? Infinity) || (revokes && ledger?.latest?.isStopped === false);
        if (ledger !== undefined && isDue && (isBehind(ledger) || !ledger.hasStarted))
          throw preconditionError("the standby's replica is further behind than failover-max-loss allows");
        await clock.sleep(POLL_MS, signal);
      }
    } finally {
      this.change(leaseId, { end: undefined });
    }
  }

  /** Stops granting, and resolves when the home can no longer write to the volume under a short lease. */
  async untilExpired(volume: string, signal: AbortSignal): Promise<void> {
    const { board, book, clock } = this.#deps;
    for (;;) {
      const orders = [...book.standbys.values()].filter(({ volumes }) => volumes.some(({ name }) => name === volume));
      for (const { id } of orders) this.change(id, { end: "drop" });
      if (orders.every(({ id }) => this.#isOver(board.ledger(id).read()))) return;
      await clock.sleep(POLL_MS, signal);
    }
  }

  /** Removes what is left of leases that have ended. Call it regularly. */
  async sweep(): Promise<void> {
    const { board, book, bootMs, hasLeader } = this.#deps;
    if (!hasLeader()) this.#unsettledMs = bootMs();
    for (const [id, order] of book.standbys) {
      const ledger = board.ledger(id).read();
      // Should the ledger be deleted, the next keeper must assume the worst.
      if (ledger !== undefined) book.standbys.set(id, { ...order, found: ledger.isClosed ? "void" : "behind" });
      if (order.end === "drop" && this.#isOver(ledger)) await this.#remove(id);
      else if (order.releasedMs !== undefined) {
        const endMs = Math.min(order.releasedMs + SHORT.daemonPauseMs, ledger?.expiresMs ?? 0);
        if (bootMs() >= endMs) this.change(id, { end: "drop" });
      } else if (!this.#claimed.has(id) && bootMs() - this.#unsettledMs > UNCLAIMED_MS_MAX) this.release(id);
    }
  }

  /** For a node that has left its cluster, where no failover can follow. */
  async clear(): Promise<void> {
    for (const id of this.#deps.book.standbys.keys()) await this.#remove(id);
  }

  async #remove(leaseId: string): Promise<void> {
    await this.#deps.marks.remove(leaseId);
    this.#deps.book.standbys.delete(leaseId);
  }

  #isOver(ledger: Ledger | undefined): boolean {
    return (ledger?.mark === "closed" || ledger?.mark === "void") && this.#deps.bootMs() >= ledger.expiresMs;
  }
}
