// The loop of a background worker that follows the store. It repeats a step after a relevant commit, a finished job
// or a delay. The step derives what is due from the current state, and starts slow work as jobs.

import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { StoreEvent } from "./events.ts";
import type { Store } from "./store.ts";

interface Work {
  /** A change to an object of one of these kinds wakes the loop. */
  readonly kinds?: readonly StoreEvent["kind"][];
  readonly onCommit?: (events: readonly StoreEvent[]) => void;
  /** Delays the first step until the loop is woken. */
  readonly startsIdle?: boolean;
  readonly step: (signal: AbortSignal) => Promise<void> | void;
}

export class WorkerLoop {
  readonly #deps: { readonly clock: Clock; readonly store: Pick<Store, "subscribe"> };
  readonly #changed: Notifier;
  /** The lane of each running job, by key. */
  readonly #jobs = new Map<string, string>();
  #group: Group | undefined;
  #idleMs = Infinity;

  constructor(
    deps: { readonly clock: Clock; readonly store: Pick<Store, "subscribe"> },
    changed: Notifier = new Notifier(),
  ) {
    this.#deps = deps;
    this.#changed = changed;
  }

  /** Runs until the signal aborts, or rejects if a step or a job does. Either way, it waits for the jobs to stop. */
  async run(signal: AbortSignal, { kinds = [], onCommit, startsIdle = false, step }: Work): Promise<void> {
    const unsubscribe = this.#deps.store.subscribe(({ events }) => {
      onCommit?.(events);
      if (events.some(({ kind }) => kinds.includes(kind))) this.wake();
    });
    this.#group = new Group(signal);
    this.#group.spawn(async (stop) => {
      if (startsIdle) await this.#changed.wait(stop);
      for (;;) {
        this.#idleMs = Infinity;
        await step(stop);
        await this.#changed.waitAtMost(this.#deps.clock, this.#idleMs, stop);
      }
    });
    await this.#group.join().finally(unsubscribe);
  }

  wake(): void {
    this.#changed.raise();
  }

  /** Called by a step, to limit the wait that follows it. */
  wakeWithin(ms: number): void {
    this.#idleMs = Math.min(this.#idleMs, ms);
  }

  /** Does nothing while a job with this key is running. */
  start(key: string, job: (signal: AbortSignal) => Promise<void>, lane: string = ""): void {
    if (this.isRunning(key)) return;
    this.#jobs.set(key, lane);
    defined(this.#group, "a running loop").spawn(async (stop) => {
      await job(stop);
      this.#jobs.delete(key);
      this.wake();
    });
  }

  isRunning(key: string): boolean {
    return this.#jobs.has(key);
  }

  jobCount(lane: string = ""): number {
    return [...this.#jobs.values()].filter((each) => each === lane).length;
  }
}
