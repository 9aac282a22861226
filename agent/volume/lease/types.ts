// What the two sides of a volume's lease exchange, and what the home needs from its node.

import type { DisarmVolumeLeaseResponse, VolumeLeaseRequest } from "../../../proto/gen/volume-jobs.ts";
import type { Grant } from "../../../proto/model/volume/lease.ts";

export interface Lease {
  /** The ID of its job. */
  readonly id: string;
  readonly volume: string;
  readonly standbyNodeId: string;
  readonly maxLossMs: number;
}

/** Why the home disarms a lease. */
export type LeaseEnd = Pick<VolumeLeaseRequest, "planned" | "reason">;

/** The home's request for a grant. */
export interface Renewal extends Pick<Grant, "clockId" | "sentMs"> {
  /** Why the home does not arm the lease, or empty. */
  readonly problem: string;
}

/** Freezes a volume's writers while the deadline has passed, from `start` until `lift`. It outlives the daemon. */
export interface Guard {
  setDeadline(bootMs: number): void;
  /** Until a deadline is set, an earlier daemon's applies. After a reboot, that one has passed. */
  start(): Promise<void>;
  /** Kills the writers without thawing them. */
  kill(): void;
  lift(signal: AbortSignal): Promise<void>;
}

/** Survives a power failure once `save` has resolved. */
export interface LeaseRecord {
  save(lease: Lease): Promise<void>;
  remove(): Promise<void>;
}

/** Each call is one attempt with a timeout. One that fails may still take effect. */
export interface LeaseLeader {
  arm(lease: Lease, signal: AbortSignal): Promise<unknown>;
  disarm(lease: Lease & LeaseEnd, signal: AbortSignal): Promise<DisarmVolumeLeaseResponse>;
}
