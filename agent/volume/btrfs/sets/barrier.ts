// Lets the transfers of a group's volumes, which are separate jobs, take one step together.

export interface Step<In, Out> {
  readonly isComplete: (arrived: readonly In[]) => boolean;
  /** The signal aborts with that of any participant. */
  readonly run: (arrived: readonly In[], signal: AbortSignal) => Promise<Out>;
}

interface Arrival<In, Out> {
  readonly value: In;
  readonly signal: AbortSignal;
  readonly follow: (outcome: Promise<Out>) => void;
}

/** It can be used again as soon as a step has started. */
export class Barrier<In, Out> {
  readonly #step: Step<In, Out>;
  readonly #waiting = new Set<Arrival<In, Out>>();

  constructor(step: Step<In, Out>) {
    this.#step = step;
  }

  /**
   * `waiting` ends only the wait for the others. Once the step has started, this settles with it even after an abort, so
   * no participant moves on while the step may still take effect.
   */
  arrive(value: In, signal: AbortSignal, waiting: AbortSignal = signal): Promise<Out> {
    return new Promise((resolve, reject) => {
      waiting.throwIfAborted();
      const leave = (): void => {
        this.#waiting.delete(arrival);
        reject(waiting.reason as Error);
      };
      const follow = (outcome: Promise<Out>): void => {
        waiting.removeEventListener("abort", leave);
        resolve(outcome);
      };
      const arrival = { value, signal, follow };
      waiting.addEventListener("abort", leave, { once: true });
      this.#waiting.add(arrival);
      this.#startIfComplete();
    });
  }

  #startIfComplete(): void {
    const arrivals = [...this.#waiting];
    const values = arrivals.map(({ value }) => value);
    if (!this.#step.isComplete(values)) return;
    this.#waiting.clear();
    const outcome = Promise.try(() => this.#step.run(values, AbortSignal.any(arrivals.map(({ signal }) => signal))));
    for (const { follow } of arrivals) follow(outcome);
  }
}

/** Aborts the others when one fails, and rejects with that first error once all have settled. */
export async function allOrNone<T>(
  work: readonly ((signal: AbortSignal) => Promise<T>)[],
  parent: AbortSignal,
): Promise<readonly T[]> {
  const failed = new AbortController();
  const signal = AbortSignal.any([parent, failed.signal]);
  const started = work.map((each) => each(signal));
  await Promise.all(started.map((each) => each.catch((error: unknown) => failed.abort(error))));
  failed.signal.throwIfAborted();
  return Promise.all(started);
}
