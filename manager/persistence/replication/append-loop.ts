// The core's append thread. One write goes to storage at a time, and work that arrives meanwhile is batched into the
// next. Responses are delivered only once their write is durable. A change of only the commit index waits for the next
// write, because losing it is harmless.

import type { Entry, HardState, Message, SnapshotRef } from "raft-ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { LogAppendResult, LogStorage } from "./replicated-log-storage.ts";

const FULL_RETRY_FIRST_MS = 100;
const FULL_RETRY_MAX_MS = 2_000;

export interface AppendLoopOptions {
  readonly storage: Pick<LogStorage, "append" | "initialState">;
  readonly clock: Clock;
  readonly random: Random;
  /** Delivers the responses of a durable write, in order. */
  readonly deliver: (responses: readonly Message[]) => void;
  /** Replaces the log with a received snapshot, the hard state and the entries that follow. */
  readonly install: (work: {
    readonly snapshot: SnapshotRef;
    readonly hard: HardState | null;
    readonly entries: readonly Entry[];
  }) => Promise<void>;
  /** Called with the reason when the disk is full, and with undefined when it has space again. */
  readonly onFull: (reason: string | undefined) => void;
  readonly onDurable: (tookMs: number) => void;
  /** Called when storage has failed permanently. */
  readonly onFailure: (error: unknown) => void;
}

interface Group {
  readonly hard: HardState | null;
  readonly entries: readonly Entry[];
  readonly snapshot: SnapshotRef | null;
  readonly responses: readonly Message[];
}

export class AppendLoop {
  readonly #options: AppendLoopOptions;
  readonly #stop = new AbortController();
  #queue: Message[] = [];
  /** The last hard state that was written. */
  #written: HardState;
  /** An unwritten hard state that differs only in its commit index. */
  #lazy: HardState | null = null;
  #isFlushDue = false;
  #running: Promise<void> | undefined;
  #busySinceMs: number | undefined;

  constructor(options: AppendLoopOptions) {
    this.#options = options;
    this.#written = options.storage.initialState().hard;
  }

  /** When the current write started, or undefined if there is none. */
  get busySinceMs(): number | undefined {
    return this.#busySinceMs;
  }

  /** Queues a storageAppend message. */
  push(work: Message): void {
    if (this.#stop.signal.aborted) return;
    if (this.#running === undefined && this.#isLazy(work)) {
      this.#lazy = hardOf(work) ?? this.#lazy;
      this.#options.deliver(work.responses);
      return;
    }
    this.#queue.push(work);
    this.#start();
  }

  /** Writes a deferred commit index, unless a write is in progress. */
  flush(): void {
    if (this.#lazy === null || this.#stop.signal.aborted) return;
    this.#isFlushDue = true;
    this.#start();
  }

  /** Finishes the current write and stores the last commit index. Idempotent. */
  async close(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    this.#queue = [];
    this.flush();
    this.#stop.abort(new Error("the log is closing"));
    await this.#running;
  }

  /** Stops all writes and deliveries, including those in progress. */
  abandon(): void {
    this.#queue = [];
    this.#lazy = null;
    this.#stop.abort(new Error("the log has failed"));
  }

  #start(): void {
    this.#running ??= this.#run().then(
      () => undefined,
      (error: unknown) => {
        if (!this.#stop.signal.aborted) this.#options.onFailure(error);
      },
    );
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    for (let group = this.#take(); group !== undefined; group = this.#take()) {
      this.#busySinceMs = clock.monotonicMs();
      await this.#store(group);
      this.#written = group.hard ?? this.#written;
      const tookMs = clock.monotonicMs() - this.#busySinceMs;
      this.#busySinceMs = undefined;
      if (this.#stop.signal.aborted) return;
      this.#options.onDurable(tookMs);
      this.#options.deliver(group.responses);
    }
    this.#running = undefined;
  }

  /** Merges queued work into one write. A snapshot always starts a new write. */
  #take(): Group | undefined {
    if (this.#queue.every((work) => this.#isLazy(work))) return this.#takeLazy();
    const [first, ...others] = this.#queue;
    if (first === undefined) return undefined;
    let count = 1;
    let hard = hardOf(first) ?? this.#lazy;
    this.#lazy = null;
    const entries: Entry[] = [...first.entries];
    const responses: Message[] = [...first.responses];
    for (const work of others) {
      if (work.snapshot !== null) break;
      hard = hardOf(work) ?? hard;
      const from = work.entries[0]?.index;
      // A later write replaces entries from its first index on.
      while (from !== undefined && (entries.at(-1)?.index ?? 0) >= from) entries.pop();
      entries.push(...work.entries);
      responses.push(...work.responses);
      count += 1;
    }
    this.#queue.splice(0, count);
    return { hard, entries, snapshot: first.snapshot, responses };
  }

  /** Handles work that only moves the commit index. It is deferred unless a flush is due. */
  #takeLazy(): Group | undefined {
    const waited = this.#queue.splice(0);
    for (const work of waited) this.#lazy = hardOf(work) ?? this.#lazy;
    for (const { responses } of waited) this.#options.deliver(responses);
    const hard = this.#isFlushDue ? this.#lazy : null;
    this.#isFlushDue = false;
    if (hard === null) return undefined;
    this.#lazy = null;
    return { hard, entries: [], snapshot: null, responses: [] };
  }

  /**
   * Writes the snapshot first and the rest separately, so that only the rest is retried if the disk fills up in
   * between.
   */
  async #store({ hard, entries, snapshot }: Group): Promise<void> {
    const { install, storage } = this.#options;
    let rest = hard;
    if (snapshot !== null) {
      const { index } = snapshot;
      const first = hard === null ? null : { ...hard, commit: Math.min(hard.commit, index) };
      await this.#untilTaken(() => installed(install({ snapshot, hard: first, entries: [] })));
      rest = hard === null || hard.commit <= index ? null : hard;
    }
    if (rest !== null || entries.length > 0) await this.#untilTaken(() => storage.append({ hard: rest, entries }));
  }

  /** Retries with backoff while the disk is full. */
  async #untilTaken(write: () => Promise<LogAppendResult>): Promise<void> {
    const { clock, random, onFull } = this.#options;
    const backoff = new Backoff({ firstMs: FULL_RETRY_FIRST_MS, maxMs: FULL_RETRY_MAX_MS, random });
    for (;;) {
      const result = await write();
      if (result.kind === "durable") break;
      if (!this.#stop.signal.aborted) onFull(result.reason);
      await clock.sleep(backoff.nextMs(), this.#stop.signal);
    }
    if (backoff.tries > 0) onFull(undefined);
  }

  #isLazy(work: Message): boolean {
    const hard = hardOf(work);
    if (work.entries.length > 0 || work.snapshot !== null) return false;
    return hard === null || (hard.term === this.#written.term && hard.vote === this.#written.vote);
  }
}

function hardOf(work: Message): HardState | null {
  return work.term === 0 ? null : { term: work.term, vote: work.vote, commit: work.commit };
}

/** Treats a full disk during a snapshot install like any other full disk. Nothing was installed in that case. */
async function installed(done: Promise<void>): Promise<LogAppendResult> {
  try {
    await done;
    return { kind: "durable" };
  } catch (error) {
    if (isSwarmError(error, "ResourceExhausted")) return { kind: "full", reason: error.message };
    throw error;
  }
}
