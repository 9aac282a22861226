// A model of one short lease: the real renewer and granter, two drifting clocks, and a network and a disk that act only
// when they are told to. It records when the home could write, in real time.

import { Granter } from "../../../../../../agent/volume/lease/keeper/granter.ts";
import { Renewer, type Route } from "../../../../../../agent/volume/lease/keeper/renewer.ts";
import type {
  Ledger,
  Mark,
  ShortGrant,
  ShortRenewal,
  Slot,
  StandbyOrder,
  Term,
} from "../../../../../../agent/volume/lease/keeper/types.ts";

function slot<T>(): Slot<T> {
  let stored: T | undefined;
  return { read: () => stored, write: (value) => void (stored = value), remove: () => void (stored = undefined) };
}

export class LeaseModel {
  /** In flight. */
  readonly renewals: ShortRenewal[] = [];
  readonly grants: ShortGrant[] = [];
  readonly term: Slot<Term> = slot();
  readonly ledger: Slot<Ledger> = slot();
  /** Real time, as are the next three. */
  nowMs = 0;
  lastWriteMs = -Infinity;
  /** When the snapshot that the standby would promote was taken. */
  snapshotMs = -Infinity;
  /** When the home's deadline passed, or Infinity. */
  #expiredMs = -Infinity;
  #homeMs = 1e6;
  #standbyMs = 7e6;
  #disk: Mark = "new";
  #syncing: { readonly mark: Mark; readonly done: () => void } | undefined;
  #transfer: (() => void) | undefined;
  #order: StandbyOrder;
  #granter: Granter;
  readonly #renewer = new Renewer({ term: this.term, clockId: "home", bootMs: () => this.#homeMs });
  readonly #guardDelayMs: number;

  constructor({ guardDelayMs, maxLossMs }: { readonly guardDelayMs: number; readonly maxLossMs: number }) {
    this.#guardDelayMs = guardDelayMs;
    this.#order = { id: "lease", volumes: [{ name: "data", epoch: 1 }], maxLossMs, found: "new", stamps: [null] };
    this.#granter = this.#newGranter();
  }

  /** By the home's clock. */
  get leftMs(): number {
    return (this.term.read()?.deadlineMs ?? 0) - this.#homeMs;
  }

  /** By the standby's clock. */
  get waitMs(): number {
    return (this.ledger.read()?.expiresMs ?? 0) - this.#standbyMs;
  }

  get canWrite(): boolean {
    return this.leftMs > 0 || this.nowMs < this.#expiredMs + this.#guardDelayMs;
  }

  /** The condition on which the standby's expire job succeeds. */
  get mayTakeOver(): boolean {
    return this.ledger.read()?.mark === "closed" && this.waitMs <= 0;
  }

  /** The rates are those of the two clocks. The home writes for as long as its guard lets it. */
  pass(ms: number, rates: { readonly home: number; readonly standby: number }): void {
    if (this.leftMs > 0) this.#expiredMs = this.nowMs + this.leftMs / rates.home;
    this.nowMs += ms;
    this.#homeMs += ms * rates.home;
    this.#standbyMs += ms * rates.standby;
    this.lastWriteMs = Math.min(this.nowMs, this.#expiredMs + this.#guardDelayMs);
  }

  renew(route: Route, daemonPauseMs: number): void {
    const order = { hasWriters: true, isStopped: false, flushMs: 0, problem: "", seenMs: this.#homeMs - daemonPauseMs };
    this.renewals.push(this.#renewer.renewal(order, route));
  }

  answer(renewal: ShortRenewal | undefined): void {
    const grant = renewal && this.#granter.answer(renewal);
    if (grant !== undefined) this.grants.push(grant);
  }

  take(grant: ShortGrant | undefined): void {
    if (grant !== undefined) this.#renewer.take(grant);
  }

  /** The home takes the snapshot at once, which is the earliest that it can. */
  beginTransfer(): void {
    const { clockId = "", sentMs = 0 } = this.ledger.read()?.latest ?? {};
    const [stamp, takenMs] = [{ clockId, sentMs, atMs: this.#standbyMs }, this.nowMs];
    this.#transfer ??= () => {
      this.snapshotMs = takenMs;
      this.order({ stamps: [stamp] });
    };
  }

  endTransfer(): void {
    this.#transfer?.();
    this.#transfer = undefined;
  }

  order(change: Partial<StandbyOrder>): void {
    this.#order = { ...this.#order, ...change };
    this.#granter.follow(this.#order);
  }

  async sync(): Promise<void> {
    const syncing = this.#syncing;
    this.#syncing = undefined;
    this.#disk = syncing?.mark ?? this.#disk;
    syncing?.done();
    await Promise.resolve();
  }

  /** A mark that was being written may have reached the disk or not. */
  crashStandby({ isBoot, isWritten }: { readonly isBoot: boolean; readonly isWritten: boolean }): void {
    if (isWritten) this.#disk = this.#syncing?.mark ?? this.#disk;
    this.#syncing = undefined;
    if (isBoot) {
      this.ledger.remove();
      this.#standbyMs = 1_000;
      this.#transfer = undefined;
      this.#order = { ...this.#order, found: this.#disk, stamps: [null], end: undefined };
    }
    this.#granter = this.#newGranter();
  }

  #newGranter(): Granter {
    const writeMark = (mark: Mark) => new Promise<void>((done) => void (this.#syncing = { mark, done }));
    return new Granter({ ledger: this.ledger, writeMark, bootMs: () => this.#standbyMs }, this.#order);
  }
}
