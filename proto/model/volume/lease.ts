// The timing of the lease that a volume's standby grants its home. docs/internals/failover.md has the protocol.
// Invariant: no clock reading is compared with one from another node.

/** How often the home requests a renewal. */
export const RENEW_MS = 2_000;
/** How long a renewal lasts, from its request. */
export const LEASE_MS = 30_000;
/** The home disarms with this much left, which is enough to find a new leader. */
export const DISARM_MS = 20_000;
/** The home arms only with this much left, and at most once per REARM_MS. */
export const ARM_MS = 25_000;
export const REARM_MS = 60_000;

/** How much faster or slower than real time a node's clock may run. */
export const DRIFT = 0.05;
/** How late the guard may freeze the writers. */
export const GUARD_DELAY_MS = 2_000;
/** The standby's wait after its last grant. It must exceed (LEASE_MS / (1 - DRIFT) + GUARD_DELAY_MS) * (1 + DRIFT). */
export const EXPIRY_WAIT_MS = 40_000;

/** The timing of a short lease, which the keepers renew. */
export const SHORT = {
  renewMs: 500,
  /** A renewal that passes through the daemons lasts LEASE_MS instead, because they may stall. */
  leaseMs: 10_000,
  guardDelayMs: 1_000,
  /** The home arms only with this much left, and at most once per `rearmMs`. */
  armMs: 8_000,
  rearmMs: 10_000,
  /** If the maximum loss leaves the home less than this, the standby writes its mark, and then waives that limit. */
  markMs: 9_000,
  waiveMs: 7_000,
  /** The home disarms with this much left, or when the standby has been silent for a third of a renewal's length. */
  disarmMs: 4_000,
  /** The home asks for no first waiver once its daemon has hung for this long, so that it can still fail over. */
  daemonPauseMs: 25_000,
} as const;

/** For how long, by the standby's clock, the home may write under a short lease's grant of this length. */
export function expiryWaitMs(lengthMs: number): number {
  return Math.ceil((lengthMs / (1 - DRIFT) + SHORT.guardDelayMs) * (1 + DRIFT));
}

/** How long the home must be down before the standby is promoted. */
export const FAILOVER_AFTER_MS = 30_000;
/** The same while its host responds. It lets systemd's watchdog restart a hung daemon, which loses nothing. */
export const FAILOVER_AFTER_DAEMON_MS = 180_000;
/** With fewer, the loss of one node can take the quorum that a failover needs. */
export const FAILOVER_MANAGERS_MIN = 3;

/** Two readings of the home's clock, which the standby returns. */
export interface Grant {
  /** Identifies the run of the home's daemon that took them. */
  readonly clockId: string;
  /** When the renewal was requested. */
  readonly sentMs: number;
  /** The standby has everything that was written before this time. */
  readonly snapshotMs: number;
}

/** Until when the home may write, by its own clock. */
export function deadlineOf({ sentMs, snapshotMs }: Grant, maxLossMs: number): number {
  return Math.min(sentMs + LEASE_MS, snapshotMs + maxLossMs * (1 - DRIFT) - GUARD_DELAY_MS);
}
