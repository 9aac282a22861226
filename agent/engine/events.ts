// This node's event bus: one ring buffer of recent events, which each listener reads at its own pace. Publishing never
// blocks, and listeners need no buffers.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../../proto/base/clock.ts";
import { exhausted } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";

export interface EngineEvent {
  /** For example "container", "image", "volume", "network" or "service". */
  readonly type: string;
  readonly action: string;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** Defaults to "local". */
  readonly scope?: "local" | "swarm";
  /** Unix time, strictly increasing from event to event. */
  readonly atUs: number;
}

/** Persists events across daemon restarts. */
export interface EventStore {
  /** Oldest first. `isAll` is true if no older events were dropped. */
  load(): Promise<{ readonly events: readonly EngineEvent[]; readonly isAll: boolean }>;
  add(event: EngineEvent): void;
  flush(): Promise<void>;
}

export const EVENTS_RETAINED = 4_096;

/** Actions that originate in the container, and are never attributed to the current request. */
const UNATTRIBUTED_ACTIONS = /^(die|oom|exec_die|health_status)/;

/** An exec's action up to the program, because arguments and a mistaken "NAME=VALUE" before it may be passwords. */
const EXEC_PROGRAM = /^exec_(create|start): [^\s=]*/;

const requests = new AsyncLocalStorage<{ by?: string }>();

/**
 * Attributes to `user` the events that `action` causes before it settles. Later effects, such as a restart by policy,
 * are not attributed.
 */
export async function attributeEventsTo<T>(user: string, action: () => T | Promise<T>): Promise<T> {
  const request: { by?: string } = { by: user };
  try {
    return await requests.run(request, action);
  } finally {
    delete request.by;
  }
}

export class EventBus {
  readonly #clock: Clock;
  readonly #ring: EngineEvent[] = [];
  readonly #listeners = new Set<Notifier>();
  #count = 0;
  #lastUs = 0;
  #files: EventStore | undefined;
  #hasForgotten = false;
  #copy: ((event: EngineEvent) => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Opens a bus that starts with the previous daemon's events. */
  static async open(clock: Clock, files: EventStore): Promise<EventBus> {
    const bus = new EventBus(clock);
    const { events, isAll } = await files.load();
    bus.#count = bus.#ring.push(...events.map((event) => bus.#redacted(event)));
    bus.#files = files;
    bus.#hasForgotten = !isAll;
    return bus;
  }

  /** Registers a synchronous listener, which therefore cannot fall behind. */
  copyTo(copy: (event: EngineEvent) => void): void {
    this.#copy = copy;
  }

  async flush(): Promise<void> {
    await this.#files?.flush();
  }

  /** True if older events may have been dropped. */
  get hasForgotten(): boolean {
    return this.#hasForgotten || this.#count > EVENTS_RETAINED;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  publish(event: Omit<EngineEvent, "atUs">): void {
    this.#lastUs = Math.max(this.#lastUs + 1, Math.floor(this.#clock.now() * 1_000));
    const requested = UNATTRIBUTED_ACTIONS.test(event.action) ? undefined : requests.getStore();
    // Labels become attributes, so drop any "by" label that an image could use to forge the user.
    const { by: _label, ...attributes } = event.attributes;
    const complete = this.#redacted({ ...event, attributes: { ...attributes, ...requested }, atUs: this.#lastUs });
    this.#ring[this.#count++ % EVENTS_RETAINED] = complete;
    this.#files?.add(complete);
    this.#copy?.(complete);
    for (const listener of this.#listeners) listener.raise();
  }

  #redacted(event: EngineEvent): EngineEvent {
    return { ...event, action: EXEC_PROGRAM.exec(event.action)?.[0] ?? event.action };
  }

  /** The retained events, oldest first. Call `follow` in the same tick to avoid gaps and duplicates. */
  recent(): readonly EngineEvent[] {
    const oldest = this.#count % EVENTS_RETAINED;
    return [...this.#ring.slice(oldest), ...this.#ring.slice(0, oldest)];
  }

  /**
   * Yields the events published after this call. Rejects with the signal's reason, or with ResourceExhausted if the
   * listener falls behind the buffer.
   */
  follow(signal: AbortSignal): AsyncGenerator<EngineEvent, never> {
    return this.#from(this.#count, signal);
  }

  async *#from(first: number, signal: AbortSignal): AsyncGenerator<EngineEvent, never> {
    const more = new Notifier();
    this.#listeners.add(more);
    try {
      for (let next = first; ; next++) {
        while (next === this.#count) await more.wait(signal);
        const event = this.#ring[next % EVENTS_RETAINED];
        if (event === undefined || this.#count - next > EVENTS_RETAINED)
          throw exhausted("the client fell behind the event stream; reconnect to continue");
        yield event;
      }
    } finally {
      this.#listeners.delete(more);
    }
  }
}
