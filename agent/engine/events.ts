// What happens on this machine, for whoever listens: one ring of the latest events, which every listener reads at its own pace. Publishing
// never waits, and a listener costs no memory.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { Notice } from "../../proto/base/notice.ts";

export interface EngineEvent {
  /** "container", "image", "volume", "network", "service" ... */
  readonly type: string;
  readonly action: string;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** "local" when absent. */
  readonly scope?: "local" | "swarm";
  /** Unix time; later than that of the event before. */
  readonly atUs: number;
}

/** Persists events across daemon restarts. */
export interface EventStore {
  /** Oldest first. `isAll` is true if no older events were dropped. */
  load(): Promise<{ readonly events: readonly EngineEvent[]; readonly isAll: boolean }>;
  add(event: EngineEvent): void;
  flush(): Promise<void>;
}

export const EVENTS_KEPT = 4_096;

/** What a container does by itself, whichever request is under way. */
const UNASKED = /^(die|oom|exec_die|health_status)/;

const requests = new AsyncLocalStorage<{ by?: string }>();

/** Events that `action` causes until it settles name the user. What it leaves behind, a restart by policy say, is nobody's. */
export async function askedBy<T>(user: string, action: () => T | Promise<T>): Promise<T> {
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
  readonly #listeners = new Set<Notice>();
  #count = 0;
  #lastUs = 0;
  #files: EventStore | undefined;
  #hasForgotten = false;
  #copy: ((event: EngineEvent) => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** One that goes on where the daemon before it ended. */
  static async open(clock: Clock, files: EventStore): Promise<EventBus> {
    const bus = new EventBus(clock);
    const { events, isAll } = await files.load();
    bus.#count = bus.#ring.push(...events);
    bus.#files = files;
    bus.#hasForgotten = !isAll;
    return bus;
  }

  /** For one who never waits, and so cannot be overtaken. */
  copyTo(copy: (event: EngineEvent) => void): void {
    this.#copy = copy;
  }

  async flush(): Promise<void> {
    await this.#files?.flush();
  }

  /** There may have been events before those that are kept. */
  get hasForgotten(): boolean {
    return this.#hasForgotten || this.#count > EVENTS_KEPT;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  publish(event: Omit<EngineEvent, "atUs">): void {
    this.#lastUs = Math.max(this.#lastUs + 1, Math.floor(this.#clock.now() * 1_000));
    const asked = UNASKED.test(event.action) ? undefined : requests.getStore();
    // Labels are attributes too, and any image can bring one of that name.
    const { by: _label, ...attributes } = event.attributes;
    const whole = { ...event, attributes: { ...attributes, ...asked }, atUs: this.#lastUs };
    this.#ring[this.#count++ % EVENTS_KEPT] = whole;
    this.#files?.add(whole);
    this.#copy?.(whole);
    for (const listener of this.#listeners) listener.raise();
  }

  /** What is kept, oldest first. With `follow` called in the same turn, nothing is missed and nothing comes twice. */
  past(): readonly EngineEvent[] {
    const oldest = this.#count % EVENTS_KEPT;
    return [...this.#ring.slice(oldest), ...this.#ring.slice(0, oldest)];
  }

  /** From the moment of the call. Rejects with the signal's reason, or ResourceExhausted for a listener that the ring has overtaken. */
  follow(signal: AbortSignal): AsyncGenerator<EngineEvent, never> {
    return this.#from(this.#count, signal);
  }

  async *#from(first: number, signal: AbortSignal): AsyncGenerator<EngineEvent, never> {
    const more = new Notice();
    this.#listeners.add(more);
    try {
      for (let next = first; ; next++) {
        while (next === this.#count) await more.wait(signal);
        const event = this.#ring[next % EVENTS_KEPT];
        if (event === undefined || this.#count - next > EVENTS_KEPT)
          throw new SwarmError("ResourceExhausted", "events were not read as fast as they came; listen again");
        yield event;
      }
    } finally {
      this.#listeners.delete(more);
    }
  }
}
