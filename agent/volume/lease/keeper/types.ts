// What two keepers exchange about a short lease, and what a keeper and its daemon leave for each other.

import type { LeasedVolume } from "../../../../proto/gen/volume-jobs.ts";
import type { Renewal } from "../types.ts";

export interface ShortRenewal extends Renewal {
  /** For how long the home wants to write. */
  readonly lengthMs: number;
  /** It would rather write beyond the maximum loss than freeze. */
  readonly wantsWaiver: boolean;
  /** Its daemon was stopped on purpose, which is no reason to take the lease away. */
  readonly isStopped: boolean;
  /** It waits for a snapshot that is at least this new. */
  readonly flushMs: number;
}

/** All its times are by the home's clock. */
export interface ShortGrant extends Pick<ShortRenewal, "clockId" | "lengthMs" | "sentMs"> {
  readonly deadlineMs: number;
  /** The standby has everything that was written before this time. */
  readonly snapshotMs: number;
  readonly isWaived: boolean;
  /** The leader has removed the lease, so the home must disarm it. */
  readonly isReleased: boolean;
}

/** The home's latest grant, with the latest deadline of all its grants. */
export type Term = Omit<ShortGrant, "clockId">;

/** When a snapshot was requested: after a reading of the home's clock, and at `atMs` by the standby's. */
export interface Stamp extends Pick<Renewal, "clockId" | "sentMs"> {
  readonly atMs: number;
}

/**
 * What a standby must still know after a power failure. It has granted nothing while "new", and may have waived the
 * maximum loss while "behind". "closed" and "void" never grant again, and only the first of them is in sync.
 */
export type Mark = "behind" | "closed" | "in-sync" | "new" | "void";

/** The state of a lease on its standby. Times are by the standby's clock, and 0 means never. */
export interface Ledger {
  readonly latest?: ShortRenewal;
  /** The home cannot write after this. */
  readonly expiresMs: number;
  /** The same for the waived grants, unless the replicas have caught up with them. */
  readonly waivedUntilMs: number;
  /** A transfer has succeeded under this lease. */
  readonly hasStarted: boolean;
  readonly isClosed: boolean;
  /** Undefined while it is being written. */
  readonly mark?: Mark | undefined;
  /** For connecting to the home's keeper. */
  readonly key?: string;
}

export interface HomeOrder extends Pick<ShortRenewal, "flushMs" | "problem"> {
  /** The lease is held, and containers write under it. */
  readonly hasWriters: boolean;
}

export interface GrantedLease {
  readonly id: string;
  readonly volumes: readonly LeasedVolume[];
  readonly maxLossMs: number;
}

export interface StandbyOrder extends GrantedLease {
  /** What a keeper assumes if it finds no ledger. After a boot, it is the mark on disk. */
  readonly found: Mark;
  /** Of each volume's newest complete snapshot, in the order of `volumes`. */
  readonly stamps: readonly (Stamp | null)[];
  /** Close the lease if it is in sync, once it has expired or now. "drop" closes it in any state. */
  readonly end?: "drop" | "expire" | "revoke" | undefined;
  /** When its job was removed. */
  readonly releasedMs?: number | undefined;
  readonly home?: ImagePort | undefined;
}

export interface ImagePort {
  readonly host: string;
  readonly port: number;
  /** Across NAT, the address is inside the tunnel whose namespace is pinned here. */
  readonly tunnel?: string;
}

/** What the daemon wants from its keeper. */
export interface Orders {
  /** Both are random, and new after a boot. The secret yields the keys of the homes. */
  readonly clockId: string;
  readonly secret: string;
  /** When the daemon wrote them. */
  readonly seenMs: number;
  readonly isStopped: boolean;
  /** By lease ID. */
  readonly homes: Readonly<Record<string, HomeOrder>>;
  readonly standbys: Readonly<Record<string, StandbyOrder>>;
}

/** One value with one writer. It is in memory, so access never waits, and it outlives processes but not the boot. */
export interface Slot<T> {
  read(): T | undefined;
  write(value: T): void;
  remove(): void;
}

export interface Board {
  /** Only the daemon writes these, and only the keeper the others. */
  readonly orders: Slot<Orders>;
  /** The guards read it too. */
  term(leaseId: string): Slot<Term>;
  ledger(leaseId: string): Slot<Ledger>;
}

/** The standby's records on disk. A change survives a power failure once it has resolved. */
export interface Marks {
  list(): Promise<readonly (GrantedLease & { readonly found: Mark })[]>;
  /** Its mark is "new". */
  create(lease: GrantedLease): Promise<void>;
  /** Needs no free space. */
  write(leaseId: string, mark: Mark): Promise<void>;
  remove(leaseId: string): Promise<void>;
}
