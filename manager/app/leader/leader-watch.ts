// Feeds the stall clock with this manager's view of the leadership. It runs on followers too, so that the next leader
// knows how long the cluster had one. A follower cannot tell that its leader is unable to commit for another reason
// than full disks. If it takes over from such a leader, nodes get only the time to reconnect and report.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import { StallClock, type StallSource, type Stalls } from "../../operations/stall-clock.ts";

const SAMPLE_MS = 1_000;
/** A longer time between samples means that the process was suspended, or that the wall clock jumped ahead. */
const GAP_MAX_MS = 5_000;

export interface LeaderWatchDeps {
  readonly clock: Clock;
  readonly log: Pick<GroupLog, "isBlocked" | "status">;
  /** Whether this manager's leader services run. They start only after the state has been migrated. */
  readonly isServing: () => boolean;
}

export class LeaderWatch implements StallSource {
  readonly #deps: LeaderWatchDeps;
  readonly #stallClock = new StallClock();
  #last: { readonly atMs: UnixMs; readonly term: number | undefined } | undefined;

  constructor(deps: LeaderWatchDeps) {
    this.#deps = deps;
  }

  /** Samples first, because after a suspension the reader's timer may fire before this one's. */
  read(now: UnixMs): Stalls {
    this.#sample();
    return this.#stallClock.read(now);
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      for (;;) {
        this.read(this.#deps.clock.now());
        await this.#deps.clock.sleep(SAMPLE_MS, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** The time since the last sample counts only if the same leader worked at both. */
  #sample(): void {
    const atMs = this.#deps.clock.now();
    const term = this.#workingTerm();
    const last = this.#last ?? { atMs, term: undefined };
    if (term === undefined || term !== last.term || atMs - last.atMs > GAP_MAX_MS)
      this.#stallClock.skip({ fromMs: Math.min(last.atMs, atMs), toMs: atMs });
    this.#last = { atMs, term };
  }

  /** Returns the term, if it has a leader that can store the nodes' reports. */
  #workingTerm(): number | undefined {
    const { isServing, log } = this.#deps;
    const { leader, role, term } = log.status();
    const hasLeader = role === "leader" ? isServing() : leader !== undefined;
    return hasLeader && !log.isBlocked ? term : undefined;
  }
}
