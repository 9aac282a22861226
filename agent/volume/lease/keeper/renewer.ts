// The home keeper's side of one short lease: it requests renewals, and stores the deadline for the guards.
// Invariant: the deadline never moves back, and is never later than one that the standby has granted.

import { LEASE_MS, SHORT } from "../../../../proto/model/volume/lease.ts";
import type { HomeOrder, Orders, ShortGrant, ShortRenewal, Slot, Term } from "./types.ts";

/** How a renewal travels. A relayed one passes through both daemons. */
export type Route = "direct" | "relayed";

export interface RenewerDeps {
  readonly term: Slot<Term>;
  readonly clockId: string;
  readonly bootMs: () => number;
}

export class Renewer {
  readonly #deps: RenewerDeps;
  #term: Term | undefined;

  constructor(deps: RenewerDeps) {
    this.#deps = deps;
    this.#term = deps.term.read();
  }

  renewal(order: HomeOrder & Pick<Orders, "isStopped" | "seenMs">, route: Route): ShortRenewal {
    const { flushMs, hasWriters, isStopped, problem, seenMs } = order;
    const sentMs = this.#deps.bootMs();
    // After a waiver the standby cannot take over anyway, so a freeze would gain nothing.
    const keepsRunning = isStopped || this.#term?.isWaived === true || sentMs - seenMs < SHORT.daemonPauseMs;
    const lengthMs = route === "direct" ? SHORT.leaseMs : LEASE_MS;
    const { clockId } = this.#deps;
    return { clockId, sentMs, lengthMs, wantsWaiver: hasWriters && keepsRunning, isStopped, flushMs, problem };
  }

  take({ clockId, ...grant }: ShortGrant): void {
    const before = this.#term;
    if (clockId !== this.#deps.clockId || grant.sentMs > this.#deps.bootMs()) return;
    if (before !== undefined && grant.sentMs < before.sentMs) return;
    const deadlineMs = Math.max(before?.deadlineMs ?? 0, Math.min(grant.deadlineMs, grant.sentMs + LEASE_MS));
    this.#term = { ...grant, deadlineMs };
    this.#deps.term.write(this.#term);
  }
}
