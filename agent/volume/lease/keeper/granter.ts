// The standby keeper's side of one short lease: it grants renewals, and knows until when the home may write.
// Invariant: a grant is in the ledger before it is sent. One that exceeds the maximum loss is sent only while the mark on
// disk says "behind", and the mark stays so until the replicas are within the maximum loss of that grant's end.

import { DRIFT, LEASE_MS, SHORT, expiryWaitMs } from "../../../../proto/model/volume/lease.ts";
import type { Ledger, Mark, ShortGrant, ShortRenewal, Slot, StandbyOrder } from "./types.ts";

/** The mark stays "behind" for this long after a waiver was near, so that a busy disk is not synced for every transfer. */
const MARK_HOLD_MS = 5_000;
const MARK_RETRY_MS = 1_000;

export interface GranterDeps {
  readonly ledger: Slot<Ledger>;
  /** Resolves once the mark is durable. */
  readonly writeMark: (mark: Mark) => Promise<void>;
  readonly bootMs: () => number;
}

export function isBehind({ waivedUntilMs }: Ledger): boolean {
  return waivedUntilMs > 0;
}

/** The home's clock reading before which the replicas have all writes, or undefined if one has none of this clock. */
export function snapshotMsOf({ stamps }: StandbyOrder, clockId: string): number | undefined {
  const readings = stamps.flatMap((stamp) => (stamp?.clockId === clockId ? stamp.sentMs : []));
  return readings.length === stamps.length ? Math.min(...readings) : undefined;
}

export class Granter {
  readonly #deps: GranterDeps;
  #order: StandbyOrder;
  #ledger: Ledger;
  #markedUntilMs = 0;
  /** The mark on disk no longer says "new". */
  #isRecorded: boolean;
  /** The earliest time for the next write of the mark. */
  #writeAtMs = 0;

  constructor(deps: GranterDeps, order: StandbyOrder) {
    this.#deps = deps;
    this.#order = order;
    // An earlier keeper may have died while it wrote the mark, so it is written again.
    this.#ledger = { ...(deps.ledger.read() ?? afterBoot(order.found, deps.bootMs())), mark: undefined };
    this.#isRecorded = this.#ledger.expiresMs > 0;
    deps.ledger.write(this.#ledger);
  }

  get key(): string | undefined {
    return this.#ledger.key;
  }

  setKey(key: string): void {
    this.#save({ key });
  }

  /** Call it several times a second, because time alone can close the lease. */
  follow(order: StandbyOrder): void {
    this.#order = order;
    const { end, maxLossMs, stamps } = order;
    if (stamps.every((stamp) => stamp !== null)) {
      const coveredMs = Math.min(...stamps.map(({ atMs }) => atMs)) + maxLossMs * (1 - DRIFT);
      if (!this.#ledger.hasStarted) this.#save({ hasStarted: true });
      if (isBehind(this.#ledger) && this.#ledger.waivedUntilMs <= coveredMs) this.#save({ waivedUntilMs: 0 });
    }
    const { expiresMs, hasStarted, isClosed, latest } = this.#ledger;
    const isDue = this.#deps.bootMs() >= expiresMs || (end === "revoke" && latest?.isStopped !== true);
    // Closing a lease that allows no failover would freeze the home for nothing.
    const closes = end === "drop" || (end !== undefined && isDue && hasStarted && !isBehind(this.#ledger));
    if (closes && !isClosed) this.#save({ isClosed: true });
    this.#mark();
  }

  answer(renewal: ShortRenewal): ShortGrant | undefined {
    const { clockId, lengthMs, sentMs, wantsWaiver } = renewal;
    const nowMs = this.#deps.bootMs();
    if (this.#ledger.isClosed) return undefined;
    this.#save({ latest: renewal });
    if (!this.#isRecorded) return undefined;
    const snapshotMs = snapshotMsOf(this.#order, clockId);
    const limitMs = (snapshotMs ?? -Infinity) + this.#order.maxLossMs * (1 - DRIFT) - SHORT.guardDelayMs;
    if (wantsWaiver && limitMs - sentMs < SHORT.markMs) this.#markedUntilMs = nowMs + MARK_HOLD_MS;
    this.#mark();
    const isWaived = wantsWaiver && limitMs - sentMs < SHORT.waiveMs && this.#ledger.mark === "behind";
    if (snapshotMs === undefined && !isWaived) return undefined;
    const deadlineMs = Math.min(sentMs + Math.min(lengthMs, LEASE_MS), isWaived ? Infinity : limitMs);
    const untilMs = nowMs + expiryWaitMs(Math.max(0, deadlineMs - sentMs));
    const { expiresMs, waivedUntilMs } = this.#ledger;
    this.#save({
      expiresMs: Math.max(expiresMs, untilMs),
      waivedUntilMs: isWaived ? Math.max(waivedUntilMs, untilMs) : waivedUntilMs,
    });
    const isReleased = this.#order.releasedMs !== undefined;
    return { clockId, sentMs, lengthMs, deadlineMs, snapshotMs: snapshotMs ?? 0, isWaived, isReleased };
  }

  #save(change: Partial<Ledger>): void {
    this.#ledger = { ...this.#ledger, ...change };
    this.#deps.ledger.write(this.#ledger);
  }

  #desiredMark(): Mark {
    const { hasStarted, isClosed } = this.#ledger;
    if (isClosed) return hasStarted && !isBehind(this.#ledger) ? "closed" : "void";
    if (!hasStarted) return "new";
    return isBehind(this.#ledger) || this.#deps.bootMs() < this.#markedUntilMs ? "behind" : "in-sync";
  }

  #mark(): void {
    const { bootMs, writeMark } = this.#deps;
    const mark = this.#desiredMark();
    if (mark === this.#ledger.mark || bootMs() < this.#writeAtMs) return;
    this.#writeAtMs = Infinity;
    this.#save({ mark: undefined });
    void writeMark(mark).then(
      () => {
        this.#writeAtMs = 0;
        this.#isRecorded = mark !== "new";
        this.#save({ mark });
      },
      // Until a write succeeds, nothing is waived, and the home disarms if it must.
      () => void (this.#writeAtMs = bootMs() + MARK_RETRY_MS),
    );
  }
}

/** Without a ledger, the longest grant may have been sent just now. */
function afterBoot(found: Mark, nowMs: number): Ledger {
  const expiresMs = found === "new" ? 0 : nowMs + expiryWaitMs(LEASE_MS);
  return {
    expiresMs,
    waivedUntilMs: found === "behind" || found === "void" ? expiresMs : 0,
    hasStarted: found !== "new",
    isClosed: found === "closed" || found === "void",
  };
}
