// A simulated manager process, which can be paused (a stalled event loop or SIGSTOP) or killed. All its work goes
// through `run`, so a dead process does nothing and a paused one runs late. Its clock has its own rate.

import type { Clock } from "../../proto/base/clock.ts";
import type { Scheduler } from "./scheduler.ts";

/** Wall-clock time at the start of every simulation. */
export const EPOCH_MS = 1_700_000_000_000;

export interface Pace {
  /** Seconds on its clock per real second. */
  readonly rate: number;
  /** The error of its wall clock. */
  readonly offsetMs: number;
}

export class SimProcess {
  readonly name: string;
  readonly clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #startedMs: number;
  #isAlive = true;
  #isPaused = false;
  #held: (() => void)[] = [];
  readonly #death = new AbortController();

  constructor(options: { readonly name: string; readonly scheduler: Scheduler; readonly pace: Pace }) {
    this.name = options.name;
    this.#scheduler = options.scheduler;
    this.#startedMs = options.scheduler.nowMs;
    this.clock = this.#makeClock(options.pace);
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Aborts when the process is killed, so that peers see their connections break. */
  get death(): AbortSignal {
    return this.#death.signal;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Runs the action now, after the pause if the process is paused, or never if it is dead. */
  run(action: () => void): void {
    if (!this.#isAlive) return;
    if (this.#isPaused) this.#held.push(action);
    else action();
  }

  /** Runs an external call when the process gets to it. The promise never settles if the process is killed. */
  ask<T>(action: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => this.run(() => void action().then(resolve, reject)));
  }

  /** Delivers the outcome of a call that this process made, unless it is paused or dead by then. */
  receive<T>(response: Promise<T>): Promise<T> {
    return Promise.allSettled([response]).then(() => this.ask(() => response));
  }

  pause(): void {
    this.#isPaused = true;
  }

  /** Runs the queued actions in order, each in its own turn of the event loop. */
  resume(): void {
    this.#isPaused = false;
    for (const action of this.#held.splice(0)) this.#scheduler.after(0, () => this.run(action));
  }

  /** Like kill -9: nothing runs in the process afterwards. */
  kill(): void {
    this.#isAlive = false;
    this.#held = [];
    this.#death.abort();
  }

  #makeClock({ rate, offsetMs }: Pace): Clock {
    const scheduler = this.#scheduler;
    const after = (ms: number, action: () => void): (() => void) =>
      scheduler.after(Math.max(0, ms) / rate, () => this.run(action));
    return {
      now: () => Math.floor(EPOCH_MS + offsetMs + scheduler.nowMs * rate),
      monotonicMs: () => (scheduler.nowMs - this.#startedMs) * rate,
      after: (ms, action) => {
        let isWanted = true;
        const cancel = after(ms, () => {
          if (isWanted) action();
        });
        return () => {
          isWanted = false;
          cancel();
        };
      },
      sleep: (ms, signal) =>
        new Promise((resolve, reject) => {
          if (signal.aborted) {
            reject(signal.reason as Error);
            return;
          }
          const fail = (): void => {
            cancel();
            reject(signal.reason as Error);
          };
          const cancel = after(ms, () => {
            signal.removeEventListener("abort", fail);
            resolve();
          });
          signal.addEventListener("abort", fail, { once: true });
        }),
    };
  }
}
