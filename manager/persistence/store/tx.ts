// The store's interfaces: a view for reading and a transaction for writing. store.ts implements them.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Feature } from "../../../proto/model/feature-finder.ts";
import type { StoreEvent } from "./events.ts";
import type { Kind, Lookups, Objects } from "./kinds.ts";

/** Lists are unordered copies, so writing while iterating is safe. */
export interface Reads<T> {
  get(id: string): T | undefined;
  all(): readonly T[];
  /** Cheaper than `all().length`. */
  count(): number;
}

/** Adds the kind's secondary indexes, such as `byName(name)`. */
export type ReadsOf<K extends Kind> = Reads<Objects[K]> & {
  readonly [Name in keyof Lookups[K]]: (requested: Lookups[K][Name]) => readonly Objects[K][];
};

/** `clusters`, `nodes` and so on. */
export type ReadsByKind = { readonly [K in Kind as `${K}s`]: ReadsOf<K> };
export type WritesByKind = { readonly [K in Kind as `${K}s`]: ReadsOf<K> & Writes<Objects[K]> };

export interface ReadTx extends ReadsByKind {
  /** Index of the last committed transaction. */
  readonly version: number;
}

/**
 * Write methods for one kind. The store sets `meta` itself: the timestamps immediately, and the version at commit
 * (until then it is -1, which no reader can have seen). Written objects are deeply frozen.
 */
export interface Writes<T> {
  /** Throws AlreadyExists if the id is in use. */
  create(object: T): void;
  /** Throws NotFound if the id does not exist. A task's states must not move backward. */
  update(object: T): void;
  /**
   * Like `update`, but keeps `updatedAtMs`, from which passes measure their deadlines. Use it for a change that must
   * not restart those.
   */
  rewrite(object: T): void;
  /** Throws NotFound. */
  remove(id: string): void;
}

/** The author of a transaction that no call has made. */
export const LEADER_AUTHOR = "the leader";

export interface WriteTx extends WritesByKind {
  /** Index of the last committed transaction. */
  readonly version: number;
  /** The timestamp for everything that this transaction writes. */
  readonly atMs: UnixMs;
  /** The caller on whose behalf it writes, or LEADER_AUTHOR. It is for display, and grants nothing. */
  readonly author: string;
  /** Number of objects written so far. */
  readonly changeCount: number;
  /** Number of objects visited so far, as reported through `looked`. It limits a run in addition to its changes. */
  readonly looks: number;
  looked(count: number): void;
  /**
   * Whether the feature can be written now. Use it to choose a fallback. Fields listed in proto/model/features.ts need
   * no check, because writes that have them are rejected or stripped automatically.
   */
  allows(feature: Feature): boolean;
  /**
   * For features that are not fields. Raises the format level, which locks out older managers, or throws
   * FailedPrecondition naming the managers to upgrade.
   */
  require(feature: Feature): void;
  /** Runs `action`. If it throws, only its own writes are undone and the error propagates. */
  nested<T>(action: () => T): T;
  /** Returns a position in the transaction, for `eventsSince`. */
  mark(): number;
  /** Returns the writes since the mark, one event per object, as if they had been committed. */
  eventsSince(mark: number): readonly StoreEvent[];
  /** Whether the transaction would stay within its byte limit and `limit` objects after also writing these. */
  fits(limit: number, objects: readonly { readonly id: string }[]): boolean;
}
