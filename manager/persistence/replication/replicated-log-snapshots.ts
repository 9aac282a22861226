// The driver's snapshot handling: takes snapshots periodically and when a peer needs a new one, sends them to peers,
// and receives them from the leader. A snapshot always carries the membership at its own index.

import type { Entry, HardState, Index, Message, RaftId, SnapshotRef } from "raft-ts";
import { AssertionError, assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type ChildAbort, childSignal } from "../../../proto/base/abort.ts";
import { diskErrorCode } from "../../../proto/base/disk.ts";
import { SwarmError, errorText, invalid, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { LogSnapshotMeta, LogStorage } from "./replicated-log-storage.ts";
import type { IncomingSnapshot, Transport } from "./transport.ts";

/**
 * Entry bytes that trigger a snapshot regardless of the entry count, because the log since the previous snapshot is
 * held in memory.
 */
const EVERY_BYTES = 32 * 1_048_576;
/** After a failed snapshot write, snapshots for peers are delayed this long. */
const AGAIN_MS = 5_000;
/** Delay before resending a snapshot. The peer's disk may be full, and each attempt is expensive for both sides. */
const SEND_AGAIN_MS = 500;

export interface SnapshotsOptions {
  readonly clock: Clock;
  readonly storage: LogStorage;
  readonly logger: Logger;
  /** Entries between snapshots. */
  readonly every: number;
  /** The latest stored snapshot when the log was opened. */
  readonly newest: LogSnapshotMeta | undefined;
  readonly transport: () => Transport;
  /** Returns the metadata and content of a snapshot of the applied state, captured at the time of the call. */
  readonly applied: () => { readonly meta: LogSnapshotMeta; readonly pieces: () => Iterable<Uint8Array> };
  /** Reports whether a peer stored a snapshot. */
  readonly report: (peer: RaftId, ok: boolean) => void;
  /**
   * Passes a received snapshot to the core. Returns true if the core will install it, or false if its log already
   * covers it.
   */
  readonly step: (message: Message) => boolean;
  /** Loads an installed snapshot as the state. */
  readonly restored: (meta: LogSnapshotMeta, bytes: Uint8Array) => void;
  readonly onFailure: (error: unknown) => void;
  /** Aborts all snapshot work. */
  readonly signal: AbortSignal;
}

export class Snapshots {
  readonly #options: SnapshotsOptions;
  /** The latest two local snapshots, used to look up the membership for an outgoing message. */
  #known: readonly LogSnapshotMeta[];
  #triedIndex: Index;
  /** Bytes applied since the last snapshot attempt. */
  #bytes = 0;
  #isWanted = false;
  #notBeforeMs = -Infinity;
  #saving: Promise<void> | undefined;
  readonly #sending = new Map<RaftId, ChildAbort>();
  #incoming: { readonly meta: LogSnapshotMeta; readonly installed: PromiseWithResolvers<void> } | undefined;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    this.#known = options.newest === undefined ? [] : [options.newest];
    this.#triedIndex = options.newest?.index ?? 0;
  }

  /** Requests a new snapshot. If it is for a peer, the core retries once there is one. */
  want(): void {
    this.#isWanted = true;
  }

  /** Counts the bytes of an applied entry. */
  countBytes(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Takes a snapshot if one is due. Called after each turn. */
  maybeCut(appliedIndex: Index): void {
    const newest = this.#known.at(-1)?.index ?? 0;
    if (appliedIndex <= newest) this.#isWanted = false;
    const isDue = appliedIndex - this.#triedIndex >= this.#options.every || this.#bytes >= EVERY_BYTES;
    const isWanted = this.#isWanted && this.#options.clock.monotonicMs() >= this.#notBeforeMs;
    if ((!isWanted && !isDue) || this.#saving !== undefined || this.#incoming !== undefined) return;
    this.#isWanted = false;
    this.#triedIndex = appliedIndex;
    this.#bytes = 0;
    const { meta, pieces } = this.#options.applied();
    this.#saving = this.#save(meta, pieces()).finally(() => {
      this.#saving = undefined;
    });
  }

  /** Sends the snapshot that the core's message refers to. */
  send(message: Message): void {
    const { storage, transport, report, signal } = this.#options;
    const peer = message.to;
    const meta = this.#known.find((each) => each.index === message.snapshot?.index);
    if (meta === undefined || signal.aborted) {
      report(peer, false);
      return;
    }
    this.#sending.get(peer)?.abort(new Error("a newer snapshot is being sent"));
    const abort = childSignal(signal);
    this.#sending.set(peer, abort);
    this.#options.logger.info("sending a snapshot", { index: meta.index, peer });
    const outgoing = { message, membership: meta.membership, chunks: storage.readSnapshot(meta.index) };
    void transport()
      .sendSnapshot(outgoing, abort.signal)
      .then((ok) => {
        abort.release();
        // The result of a superseded transfer says nothing about the newer one.
        if (this.#sending.get(peer) !== abort) return;
        if (ok) {
          this.#sending.delete(peer);
          report(peer, true);
          return;
        }
        this.#options.logger.warn("failed to send a snapshot", { index: meta.index, peer });
        const cancel = this.#options.clock.after(SEND_AGAIN_MS, () => {
          if (this.#sending.get(peer) !== abort) return;
          this.#sending.delete(peer);
          report(peer, false);
        });
        abort.signal.addEventListener("abort", cancel, { once: true });
      });
  }

  /** Cancels outgoing snapshots after this node has lost leadership. */
  cancelSending(): void {
    for (const abort of this.#sending.values()) abort.abort(new Error("this manager is no longer the leader"));
    this.#sending.clear();
  }

  /** Receives a snapshot from a peer. Resolves when it is installed, or when the core does not need it. */
  async receive(incoming: IncomingSnapshot, signal: AbortSignal): Promise<void> {
    const { storage, logger, step } = this.#options;
    const { message, membership, chunks } = incoming;
    const ref = message.snapshot;
    if (message.type !== "snap" || ref === null) throw invalid("a snapshot must come with a snap message");
    if (this.#incoming !== undefined) throw unavailable("another snapshot is being received; try again later");
    const meta: LogSnapshotMeta = { index: ref.index, term: ref.term, membership };
    const installed = Promise.withResolvers<undefined>() as PromiseWithResolvers<unknown> as PromiseWithResolvers<void>;
    installed.promise.catch(() => undefined);
    this.#incoming = { meta, installed };
    try {
      logger.info("receiving a snapshot", { index: meta.index, from: message.from });
      await storage.receiveSnapshot(meta, chunks, signal).catch((error: unknown) => {
        if (isSwarmError(error) || diskErrorCode(error) === "") throw error;
        throw new SwarmError(
          "Unavailable",
          `the snapshot cannot be stored: ${errorText(error)}; free some disk space`,
          {
            cause: error,
          },
        );
      });
      signal.throwIfAborted();
      // The membership overrides any configuration in the message.
      if (step({ ...message, snapshot: { ...ref, conf: membership.conf } })) await installed.promise;
    } finally {
      this.#incoming = undefined;
    }
  }

  /** Installs the received snapshot. Called by the append loop. */
  async install(work: {
    readonly snapshot: SnapshotRef;
    readonly hard: HardState | null;
    readonly entries: readonly Entry[];
  }): Promise<void> {
    const { storage, restored, logger } = this.#options;
    const incoming = this.#incoming;
    assert(incoming?.meta.index === work.snapshot.index, "the core installs the snapshot that was received");
    await this.#saving;
    const { bytes } = await storage.installSnapshot({ meta: incoming.meta, hard: work.hard, entries: work.entries });
    this.#known = [incoming.meta];
    this.#triedIndex = incoming.meta.index;
    this.#bytes = 0;
    restored(incoming.meta, bytes);
    logger.info("installed a snapshot", { index: incoming.meta.index });
    incoming.installed.resolve();
  }

  /** Cancels outgoing snapshots and fails a pending install. */
  fail(error: unknown): void {
    this.cancelSending();
    this.#incoming?.installed.reject(error);
  }

  /** Resolves when no snapshot is being written. */
  async idle(): Promise<void> {
    await this.#saving;
  }

  async #save(meta: LogSnapshotMeta, pieces: Iterable<Uint8Array>): Promise<void> {
    const { storage, clock, logger, onFailure } = this.#options;
    try {
      await storage.saveSnapshot(meta, pieces);
      this.#known = [...this.#known, meta].slice(-2);
    } catch (error) {
      if (error instanceof AssertionError) onFailure(error);
      // The log still has every entry, so continue. The next attempt comes after another snapshot interval.
      this.#notBeforeMs = clock.monotonicMs() + AGAIN_MS;
      logger.error("cannot write a snapshot", { index: meta.index, error: errorText(error) });
    }
  }
}
