// The replicated state in memory. Writers run immediately, one after another, against the newest state. Their changes
// are proposed while earlier ones are still in flight, and commit in that order. Readers and subscribers see only
// committed state. The store writes through a Proposer and is filled as a ReplayTarget.

import { assert } from "../../../proto/base/assert.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { SwarmError, exhausted, invalid } from "../../../proto/base/errors.ts";
import { deepFreeze } from "../../../proto/base/freeze.ts";
import { type StoreChanges, StoreChange_Action } from "../../../proto/gen/control.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { Feature, FeatureFinder } from "../../../proto/model/feature-finder.ts";
import { features } from "../../../proto/model/features.ts";
import { type Origin, type StoreCommit, type StoreEvent, eventOf, normalizeObject } from "./events.ts";
import { type LevelGate, OPEN_GATE } from "./level-gate.ts";
import { logChanges } from "./log-changes.ts";
import { notAppliedError } from "./not-applied.ts";
import type { EntryListener, LoggedEntry, ProposalResult, Proposer, ReplayTarget } from "./proposer.ts";
import { savedObjects, savedTables } from "./snapshot.ts";
import { type Kind, type Objects, KIND_NAMES } from "./kinds.ts";
import { Tables } from "./tables.ts";
import { fieldSharing } from "./field-sharing.ts";
import { Transactions } from "./transaction.ts";
import type { ReadTx, WriteTx } from "./tx.ts";

export type { StoreCommit, StoreEvent } from "./events.ts";

/** Limits on in-flight transactions and their bytes. Further updates are queued, and then rejected. */
const IN_FLIGHT_MAX = 512;
const IN_FLIGHT_BYTES_MAX = 16 * 1_048_576;
const WAITING_MAX = 10_000;

export interface StoreOptions {
  /** Supplies transaction timestamps. */
  readonly now: () => UnixMs;
  /** For tests. Defaults to this version's features. */
  readonly features?: FeatureFinder;
}

/** A transaction that has run but is not yet committed. */
interface InFlightTransaction {
  readonly events: readonly StoreEvent[];
  readonly atMs: UnixMs;
  readonly origin: Origin;
  readonly bytes: number;
  state: "flying" | "committed" | "undone";
  /** Resolves when the outcome is known. Never rejects. */
  readonly over: PromiseWithResolvers<void>;
}

export class Store implements ReplayTarget {
  readonly #now: () => UnixMs;
  readonly #features: FeatureFinder;
  #gate: LevelGate = OPEN_GATE;
  /** The durable state. */
  readonly #committed: Tables = new Tables();
  /** Invariant: equals `#committed` plus the changes of every in-flight transaction, in order. */
  readonly #newest: Tables = new Tables();
  readonly #transactions: Transactions = new Transactions(this.#newest);
  #changedAtMs: UnixMs = 0;
  /** The version is a plain field, because V8 turns an object literal with a getter into a slow dictionary. */
  readonly #view = { ...this.#committed.reads, version: 0 };
  /** Oldest first. */
  #flights: InFlightTransaction[] = [];
  #inFlightBytes = 0;
  /** Updates that are waiting for an in-flight slot. */
  readonly #waiting: (() => void)[] = [];
  readonly #listeners = new Set<(commit: StoreCommit) => void>();
  #proposer: Proposer | undefined;
  #recorder: EntryListener | undefined;

  constructor(options: StoreOptions) {
    this.#now = options.now;
    this.#features = options.features ?? features;
  }

  /**
   * Sends future updates to this log, whose content the store must already hold. With undefined, updates are rejected.
   */
  attach(proposer: Proposer | undefined, gate: LevelGate = OPEN_GATE): void {
    this.#proposer = proposer;
    this.#gate = gate;
  }

  /** Also passes future log entries to the recorder. */
  recordTo(recorder: EntryListener | undefined): void {
    this.#recorder = recorder;
  }

  /** The format level that the committed state needs, or 0 for the first release's. */
  get needsLevel(): number {
    return this.#committed.needsLevel;
  }

  /** Whether every manager supports the feature. Only the leader knows. */
  supports(feature: Feature): boolean {
    return this.needsLevel >= feature.level || this.#gate.rejection(feature) === undefined;
  }

  /** Index of the last committed transaction. */
  get version(): number {
    return this.#view.version;
  }

  /** The time of the last committed change by its leader's clock, or 0 if there is none. */
  get changedAtMs(): UnixMs {
    return this.#changedAtMs;
  }

  /** Returns a live view of the committed state, which may change across an `await`. */
  view(): ReadTx {
    return this.#view;
  }

  /** The changes that a writer already sees, but that subscribers have yet to receive. Oldest first. */
  inFlightEvents(): readonly StoreEvent[] {
    return this.#flights.flatMap(({ events }) => events);
  }

  /**
   * Calls the listener synchronously after each commit, in order. It must be fast and must not throw. Returns a
   * function that unsubscribes.
   */
  subscribe(listener: (commit: StoreCommit) => void): () => void {
    // Wrap the listener, so that the same function can subscribe twice.
    const entry = (commit: StoreCommit): void => listener(commit);
    this.#listeners.add(entry);
    return () => {
      this.#listeners.delete(entry);
    };
  }

  /**
   * Runs the synchronous function `fn` as a transaction and resolves with its result once the writes are durable and
   * visible to readers. If `fn` throws, nothing is written. Other errors:
   * - InvalidArgument: the transaction exceeds 200 objects or 1.5 MiB.
   * - Unavailable: the log rejected these changes or earlier ones that they depend on. It is safe to retry.
   * - Internal: the changes may or may not become durable.
   * - ResourceExhausted: too many updates are queued.
   */
  update<T>(fn: (tx: WriteTx) => T, origin: Origin = {}): Promise<T> {
    if (this.#waiting.length === 0 && this.#hasRoom()) return this.#execute(fn, origin);
    if (this.#waiting.length >= WAITING_MAX) {
      return Promise.reject(exhausted("the manager has too many changes waiting for its log; try again later"));
    }
    return new Promise((resolve) => {
      this.#waiting.push(() => resolve(this.#execute(fn, origin)));
    });
  }

  /** Runs `fn` as a transaction with the same checks as `update`, then undoes its writes. */
  dryRun<T>(fn: (tx: WriteTx) => T): T {
    const tx = this.#begin(this.#now());
    try {
      const result = fn(tx);
      checkBounds(this.#transactions);
      return result;
    } finally {
      this.#transactions.rollback();
    }
  }

  #begin(atMs: UnixMs, { author }: Origin = {}): WriteTx {
    const levels = { features: this.#features, gate: this.#gate };
    return this.#transactions.begin({ version: this.#view.version, atMs, author, levels });
  }

  /** Captures the committed state and returns it as lazily encoded chunks, which `restore` reads concatenated. */
  save(): Iterable<Uint8Array> {
    return savedTables(this.#committed);
  }

  /**
   * Replaces the state with a saved one and undoes in-flight transactions. Subscribers get the difference as one commit
   * with the current time, because the individual commits are unknown.
   */
  restore(snapshot: Uint8Array, index: number): void {
    assert(index >= this.#view.version, "a restored state is never older than what was committed");
    this.#undoFrom(0);
    const gone = new Map(this.#rows().map((row) => [`${row.kind}/${row.object.id}`, row]));
    const events: StoreEvent[] = [];
    let newest = { version: -1, updatedAtMs: 0 };
    // Decode everything first, so that a damaged snapshot changes nothing.
    const objects = Array.from(savedObjects(snapshot), fieldSharing(this.#view));
    for (const normalized of objects) {
      if (normalized.object.meta.version > newest.version) newest = normalized.object.meta;
      const old = this.#committed.rows[normalized.kind].get(normalized.object.id);
      gone.delete(`${normalized.kind}/${normalized.object.id}`);
      // An object's version is the index that wrote it, so equal versions mean equal objects.
      if (old?.meta.version === normalized.object.meta.version) continue;
      const restored = { kind: normalized.kind, id: normalized.object.id, object: deepFreeze(normalized.object) };
      put(this.#committed, restored);
      put(this.#newest, restored);
      const event = eventOf(normalized.kind, { old, object: restored.object });
      if (event !== undefined) events.push(event);
    }
    for (const { kind, object } of gone.values()) {
      const removed = { kind, id: object.id, object: undefined };
      put(this.#committed, removed);
      put(this.#newest, removed);
      const event = eventOf(kind, { old: object, object: undefined });
      if (event !== undefined) events.push(event);
    }
    this.#view.version = index;
    this.#changedAtMs = newest.updatedAtMs;
    this.#recorder?.restored();
    if (events.length > 0) this.#publish(events, { index, atMs: this.#now() });
  }

  /** Applies a committed entry that this store did not propose. */
  apply(changes: StoreChanges, index: number, bytes?: Uint8Array): void {
    this.#undoFrom(0);
    const events: StoreEvent[] = [];
    const share = fieldSharing(this.#view);
    for (const { action, object } of changes.changes) {
      if (object === undefined) continue;
      const normalized = normalizeObject(object);
      const old = this.#committed.rows[normalized.kind].get(normalized.object.id);
      const after = action === StoreChange_Action.REMOVE ? undefined : share(normalized).object;
      const event = eventOf(normalized.kind, { old, object: after });
      if (event !== undefined) events.push(event);
    }
    this.#publish(this.#settle(events, { changes, index, bytes }), { index, atMs: changes.atMs }, changes);
  }

  reached(index: number): void {
    this.#recorder?.reached(index);
  }

  #hasRoom(): boolean {
    return this.#flights.length < IN_FLIGHT_MAX && this.#inFlightBytes < IN_FLIGHT_BYTES_MAX;
  }

  async #execute<T>(fn: (tx: WriteTx) => T, origin: Origin): Promise<T> {
    const proposer = this.#proposer;
    if (proposer === undefined) throw notAppliedError("this manager is not accepting changes right now");
    const transactions = this.#transactions;
    const atMs = this.#now();
    const tx = this.#begin(atMs, origin);
    let answer: T;
    try {
      answer = fn(tx);
      checkBounds(transactions);
    } catch (error) {
      transactions.rollback();
      // The error may be based on an in-flight transaction's writes, so it is valid only once those commit.
      await this.#untilTrue();
      throw error;
    }
    const events = transactions.close();
    if (events.length === 0 && origin.elected === undefined) {
      await this.#untilTrue();
      return answer;
    }
    const over = Promise.withResolvers<undefined>() as PromiseWithResolvers<unknown> as PromiseWithResolvers<void>;
    const transaction: InFlightTransaction = {
      events,
      atMs,
      origin,
      bytes: transactions.changeBytes,
      state: "flying",
      over,
    };
    this.#flights.push(transaction);
    this.#inFlightBytes += transaction.bytes;
    try {
      const changes = logChanges(events, { atMs: transaction.atMs, needsLevel: this.#newest.needsLevel, ...origin });
      const result = await proposer.propose(changes, (index, bytes) =>
        this.#commit(transaction, { changes, index, bytes }),
      );
      this.#check(transaction, result);
    } finally {
      this.#undo(transaction);
      over.resolve();
      this.#admit();
    }
    return answer;
  }

  /**
   * Resolves when the current newest state is durable. Throws Unavailable if it was undone, since reads from it were
   * then invalid.
   */
  async #untilTrue(): Promise<void> {
    const last = this.#flights.at(-1);
    await last?.over.promise;
    if (last?.state === "undone")
      throw notAppliedError("nothing was changed: an earlier change that this one depends on failed; try again");
  }

  /** Throws the caller's error if the changes were not committed. */
  #check(transaction: InFlightTransaction, result: ProposalResult): void {
    if (result.kind === "committed") {
      assert(transaction.state === "committed", "onCommit runs before the proposal settles");
      return;
    }
    assert(transaction.state !== "committed", "a committed proposal is not also dropped");
    if (result.kind === "dropped") throw notAppliedError(`nothing was changed: ${result.reason}`);
    throw new SwarmError(
      "Internal",
      `the change may or may not have been made: ${result.reason}; check before retrying`,
    );
  }

  #commit(transaction: InFlightTransaction, entry: LoggedEntry): void {
    assert(transaction.state === "flying", "no proposal is committed after an earlier one was dropped");
    assert(this.#flights[0] === transaction, "proposals are committed in the order in which they were made");
    this.#flights.shift();
    this.#inFlightBytes -= transaction.bytes;
    transaction.state = "committed";
    this.#publish(
      this.#settle(transaction.events, entry),
      { index: entry.index, atMs: transaction.atMs },
      transaction.origin,
    );
  }

  /**
   * Applies changes to the committed state, with the index as their version. Returns the events relative to the
   * previous committed state.
   */
  #settle(events: readonly StoreEvent[], entry: LoggedEntry): readonly StoreEvent[] {
    const { changes, index } = entry;
    assert(index > this.#view.version, "the log is applied in order, each entry once");
    this.#view.version = index;
    if (events.length > 0) this.#changedAtMs = changes.atMs;
    const settled: StoreEvent[] = [];
    for (const event of events) {
      const { kind, object: written } = event;
      const old = this.#committed.rows[kind].get(written.id);
      const object = event.action === "remove" ? undefined : withVersion(written, index);
      put(this.#committed, { kind, id: written.id, object });
      // If a later in-flight transaction has overwritten the object, its version stays in the newest state.
      const isNewest = this.#flights.length === 0 || this.#newest.rows[kind].get(written.id) === written;
      if (isNewest) put(this.#newest, { kind, id: written.id, object });
      const change = eventOf(kind, { old, object });
      if (change !== undefined) settled.push(change);
    }
    this.#recorder?.committed(entry);
    return settled;
  }

  #publish(
    events: readonly StoreEvent[],
    entry: { readonly index: number; readonly atMs: UnixMs },
    { author, elected }: Origin = {},
  ): void {
    if (this.#listeners.size === 0) return;
    const commit: StoreCommit = { version: entry.index, atMs: entry.atMs, events, author, elected };
    for (const listener of this.#listeners) listener(commit);
  }

  /** Removes a failed transaction, and all later ones, from the newest state. */
  #undo(transaction: InFlightTransaction): void {
    const position = this.#flights.indexOf(transaction);
    if (position >= 0) this.#undoFrom(position);
  }

  #undoFrom(position: number): void {
    const undone = this.#flights.splice(position);
    for (const transaction of undone) {
      transaction.state = "undone";
      this.#inFlightBytes -= transaction.bytes;
      for (const { kind, object } of transaction.events)
        put(this.#newest, { kind, id: object.id, object: this.#committed.rows[kind].get(object.id) });
    }
    if (undone.length === 0) return;
    for (const { events } of this.#flights) {
      for (const { kind, action, object } of events)
        put(this.#newest, { kind, id: object.id, object: action === "remove" ? undefined : object });
    }
  }

  #admit(): void {
    while (this.#waiting.length > 0 && this.#hasRoom()) this.#waiting.shift()?.();
  }

  #rows(): { readonly kind: Kind; readonly object: Objects[Kind] }[] {
    return KIND_NAMES.flatMap((kind) => this.#committed.rows[kind].all().map((object) => ({ kind, object })));
  }
}

function checkBounds({ changeBytes, changeCount }: Transactions): void {
  const { transactionBytesMax, transactionChangesMax } = DEFAULTS;
  if (changeCount > transactionChangesMax || changeBytes > transactionBytesMax) {
    throw invalid(
      `a change of ${changeCount} objects and ${changeBytes} bytes is too large for one transaction (the limits are ${transactionChangesMax} and ${transactionBytesMax}); split it`,
    );
  }
}

/** Written objects are already deeply frozen. */
function withVersion(written: Objects[Kind], version: number): Objects[Kind] {
  return Object.freeze({ ...deepFreeze(written), meta: Object.freeze({ ...written.meta, version }) });
}

/** The compiler cannot tell through the union that the parts have the same kind. */
function put(
  tables: Tables,
  row: { readonly kind: Kind; readonly id: string; readonly object: Objects[Kind] | undefined },
): void {
  tables.rows[row.kind].put(row.id, row.object as never);
}
