// What happens on this machine, for whoever listens: one ring of the latest events, which every listener reads at its own pace. Publishing
// never waits, and a listener costs no memory.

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

export const EVENTS_KEPT = 4_096;

export class EventBus {
  readonly #clock: Clock;
  readonly #ring: EngineEvent[] = [];
  readonly #listeners = new Set<Notice>();
  #count = 0;
  #lastUs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  publish(event: Omit<EngineEvent, "atUs">): void {
    this.#lastUs = Math.max(this.#lastUs + 1, Math.floor(this.#clock.now() * 1_000));
    this.#ring[this.#count++ % EVENTS_KEPT] = { ...event, atUs: this.#lastUs };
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
