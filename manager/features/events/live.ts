// Builds the events of new log entries once for all listeners, because each history reader holds a full state and
// decodes every entry. A listener that falls far behind loses its queue and catches up from history by itself.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { ClusterEvent } from "../../../proto/gen/events.ts";
import type { CommitRange, History } from "../history/types.ts";
import type { Store } from "../../persistence/store/store.ts";
import { commitEvents } from "./commit-events.ts";

const LISTENERS_MAX = 128;
const WAITING_EVENTS_MAX = 20_000;
/**
 * With more listeners than this, events are briefly batched. Writing to every socket for every entry costs more than
 * the entry.
 */
const PROMPT_LISTENERS_MAX = 4;
const GATHER_MS = 50;

export interface EntryEvents {
  readonly version: number;
  readonly atMs: UnixMs;
  readonly events: readonly ClusterEvent[];
}

interface Listener {
  readonly waiting: EntryEvents[];
  readonly changed: Notifier;
  waitingEvents: number;
  failure?: { readonly error: unknown };
}

export async function* entryEvents(
  history: History,
  range: CommitRange,
  signal: AbortSignal,
): AsyncGenerator<EntryEvents> {
  for await (const commit of history.commits(range, signal))
    yield { version: commit.version, atMs: commit.atMs, events: commitEvents(commit) };
}

export class LiveEvents {
  readonly #history: History;
  readonly #store: Pick<Store, "version">;
  readonly #clock: Clock;
  readonly #listeners = new Set<Listener>();
  /** Aborted while there are no listeners. */
  #reading: AbortController | undefined;

  constructor(history: History, store: Pick<Store, "version">, clock: Clock) {
    this.#history = history;
    this.#store = store;
    this.#clock = clock;
  }

  /** Yields each entry once, in order, indefinitely. Throws the same errors as `History.commits`. */
  async *after(index: number, signal: AbortSignal): AsyncGenerator<EntryEvents> {
    for (let last = index; ;) {
      const listener = this.#add();
      try {
        const range = { from: { afterIndex: last }, until: "now", mayStall: true } as const;
        const missed = last < this.#store.version ? entryEvents(this.#history, range, signal) : [];
        for (const source of [missed, this.#take(listener, signal)]) {
          for await (const entry of source) {
            if (entry.version > last) yield entry;
            last = Math.max(last, entry.version);
          }
        }
      } finally {
        this.#remove(listener);
      }
    }
  }

  async *#take(listener: Listener, signal: AbortSignal): AsyncGenerator<EntryEvents> {
    while (this.#listeners.has(listener) || listener.waiting.length > 0) {
      const entry = listener.waiting.shift();
      listener.waitingEvents -= entry?.events.length ?? 0;
      if (entry === undefined) {
        await listener.changed.wait(signal);
        if (this.#listeners.size > PROMPT_LISTENERS_MAX) await this.#clock.sleep(GATHER_MS, signal);
      } else yield entry;
    }
    if (listener.failure !== undefined) throw listener.failure.error;
  }

  #add(): Listener {
    if (this.#listeners.size >= LISTENERS_MAX)
      throw exhausted(`${LISTENERS_MAX} clients are already listening to this manager's events; use another manager`);
    if (this.#listeners.size === 0) {
      this.#reading = new AbortController();
      void this.#read(this.#reading.signal);
    }
    const listener: Listener = { waiting: [], waitingEvents: 0, changed: new Notifier() };
    this.#listeners.add(listener);
    return listener;
  }

  #remove(listener: Listener): void {
    this.#listeners.delete(listener);
    listener.changed.raise();
    if (this.#listeners.size === 0) this.#reading?.abort();
  }

  /** Never rejects. Errors are thrown to the listeners. */
  async #read(signal: AbortSignal): Promise<void> {
    try {
      for await (const entry of entryEvents(this.#history, { from: "now", until: "never" }, signal))
        for (const listener of this.#listeners) this.#deliver(listener, entry);
    } catch (error) {
      if (signal.aborted) return;
      for (const listener of this.#listeners) {
        listener.failure = { error };
        this.#remove(listener);
      }
    }
  }

  #deliver(listener: Listener, entry: EntryEvents): void {
    listener.waiting.push(entry);
    listener.waitingEvents += entry.events.length;
    listener.changed.raise();
    if (listener.waitingEvents <= WAITING_EVENTS_MAX) return;
    listener.waiting.length = 0;
    this.#remove(listener);
  }
}
