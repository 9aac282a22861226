// The replicated log's options and status types.

import type { Term, TraceEvent } from "raft-ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { ReplayTarget } from "../store/proposer.ts";
import type { Member } from "./membership.ts";
import type { LogStorage } from "./replicated-log-storage.ts";
import type { Transport, TransportReceiver } from "./transport.ts";

export interface ReplicatedLogOptions {
  /** Must be open. The log closes it. */
  readonly storage: LogStorage;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Receives the replayed log and the entries that other managers propose. */
  readonly target: ReplayTarget;
  /**
   * Returns the state in the form that ReplayTarget.restore reads. The call must capture the state, but the chunks may
   * be produced lazily.
   */
  readonly snapshot: () => Iterable<Uint8Array>;
  /** Entries between snapshots. 10,000 in production. */
  readonly snapshotEvery: number;
  /** Called once with the receiver of incoming messages. The caller must close the transport. */
  readonly transport: (receiver: TransportReceiver) => Transport;
  /** Managers to contact even though the log does not list them yet. A new member gets these when it joins. */
  readonly seeds?: readonly Member[];
  /** Returns the largest event loop delay since the last call. Defaults to how late the ticks are. */
  readonly loopDelayMs?: () => number;
  /** Returns the `leaderTimeoutFactor`. Defaults to 1. */
  readonly timeoutFactor?: () => number;
  /** Receives the core's trace events. */
  readonly trace?: (event: TraceEvent) => void;
}

export interface LeadershipState {
  /**
   * A node counts as a candidate until an entry of its own term is applied, so a leader always has all earlier commits.
   */
  readonly role: "leader" | "follower" | "candidate";
  readonly term: Term;
  /** Undefined if unknown. */
  readonly leader: Member | undefined;
}
