// What the two sides of a volume's lease exchange, and what the home needs from its node.

import type { DisarmVolumeLeaseResponse, VolumeLeaseRequest } from "../../../proto/gen/volume-jobs.ts";
import type { Grant } from "../../../proto/model/volume/lease.ts";

/** Resolves with false if it does not apply to the container, or not yet. */
export type SetRefusing = (
  container: { readonly id: string; readonly pid: number },
  refuses: boolean,
) => Promise<boolean>;

export interface Lease {
  /** The ID of its job. */
  readonly id: string;
  readonly volume: string;
  /** The other volumes of its group. */
  readonly others?: readonly string[];
  readonly standbyNodeId: string;
  readonly maxLossMs: number;
  /** The keepers renew it. */
  readonly isShort?: boolean;
}

export function volumesOf({ others = [], volume }: Lease): readonly string[] {
  return [volume, ...others];
}

/** Why the home disarms a lease. */
export type LeaseEnd = Pick<VolumeLeaseRequest, "planned" | "reason">;

/** The home's request for a grant. */
export interface Renewal extends Pick<Grant, "clockId" | "sentMs"> {
  /** Why the home does not arm the lease, or empty. */
  readonly problem: string;
}

/** Freezes a lease's writers while the deadline has passed, from `start` until `lift`. It outlives the daemon. */
export interface Guard {
  setDeadline(bootMs: number): void;
  /** Takes the deadline from the keeper until the next `setDeadline`. */
  follow(leaseId: string): void;
  /** Whether the deadline is from `setDeadline`, also that of an earlier daemon. */
  readonly isFixed: boolean;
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
