// Decides from the keeper's latest grant whether the home may arm a short lease, and when it must disarm it.

import { SHORT } from "../../../proto/model/volume/lease.ts";
import type { Term } from "./keeper/types.ts";

export const SILENT = "the standby did not respond in time";
export const BEHIND = "replication is too slow for failover-max-loss";
/** A check that is this late shows that the daemon was paused. */
const PAUSE_MS = 2_000;

export function whyNotArmable(term: Term, nowMs: number): string | undefined {
  return term.deadlineMs - nowMs < SHORT.armMs ? limitOf(term) : undefined;
}

export class TermWatch {
  #checkedMs: number;
  /** A relayed renewal needs the daemon, so the standby's silence counts only since the daemon has been running. */
  #runningMs: number;

  constructor(nowMs: number) {
    this.#checkedMs = nowMs;
    this.#runningMs = nowMs;
  }

  /** Call it several times a second. */
  whyEnds(
    term: Term | undefined,
    { hasWriters, nowMs }: { readonly hasWriters: boolean; readonly nowMs: number },
  ): string | undefined {
    if (nowMs - this.#checkedMs > PAUSE_MS) this.#runningMs = nowMs;
    this.#checkedMs = nowMs;
    if (term === undefined) return "the home has restarted";
    if (nowMs - Math.max(term.sentMs, this.#runningMs) > term.lengthMs / 3) return SILENT;
    // Without writers nothing can freeze, so the volume may as well stay protected.
    return hasWriters && term.deadlineMs - nowMs < SHORT.disarmMs ? limitOf(term) : undefined;
  }
}

function limitOf({ deadlineMs, lengthMs, sentMs }: Term): string {
  return deadlineMs < sentMs + lengthMs ? BEHIND : SILENT;
}
