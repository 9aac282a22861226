// Holds each session's latest data path report. Reports are not stored, because a new leader has them all again after
// one heartbeat.

import type { Clock } from "../../../../proto/base/clock.ts";
import type { PathReport } from "../../../../proto/gen/dispatcher.ts";
import { CHECKED_PEERS_MAX, reachesNoPeer } from "../../../../proto/model/network/path-check.ts";
import type { Session } from "../session.ts";

/** After a node comes back, it and its peers need this long to replace the results from its absence. */
const SETTLE_MS = 10_000;
const ID_LENGTH_MAX = 64;

export class PathReports {
  readonly #clock: Clock;
  readonly #reports = new WeakMap<Session, { readonly report: PathReport; readonly sinceMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `report` is undefined if the node neither sends nor answers probes. */
  take(session: Session, report: PathReport | undefined): void {
    if (report === undefined) {
      this.#reports.delete(session);
      return;
    }
    const limited = (ids: readonly string[]): string[] =>
      ids.slice(0, CHECKED_PEERS_MAX).filter((id) => id.length <= ID_LENGTH_MAX);
    this.#reports.set(session, {
      report: { reachedNodeIds: limited(report.reachedNodeIds), missedNodeIds: limited(report.missedNodeIds) },
      sinceMs: this.#reports.get(session)?.sinceMs ?? this.#clock.monotonicMs(),
    });
  }

  /** Does not wait for the report to settle, because the node's router acts on it at once. */
  isIsolated(session: Session | undefined): boolean {
    return session !== undefined && reachesNoPeer(this.#reports.get(session)?.report);
  }

  /** Returns the reports that have settled, by node ID. */
  of(sessions: Iterable<Session>): ReadonlyMap<string, PathReport> {
    const settledMs = this.#clock.monotonicMs() - SETTLE_MS;
    const reports = new Map<string, PathReport>();
    for (const session of sessions) {
      const known = this.#reports.get(session);
      if (known !== undefined && known.sinceMs <= settledMs) reports.set(session.nodeId, known.report);
    }
    return reports;
  }
}
