// The injectable clock. Production uses `systemClock`. Tests and the simulator advance their own.

/** Milliseconds since the Unix epoch. */
export type UnixMs = number;

export interface Clock {
  /** Wall-clock time, which may jump. Use it for timestamps that are displayed or stored. */
  now(): UnixMs;
  /** Monotonic time with an arbitrary origin. */
  monotonicMs(): number;
  /** Resolves after `ms`, or rejects with the signal's reason when it aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
  /** Calls `action` once after `ms`, or after pending I/O if `ms` is 0. Returns a function that cancels the call. */
  after(ms: number, action: () => void): () => void;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now(),
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      const fail = (): void => {
        cancel();
        reject(signal.reason as Error);
      };
      const cancel = systemClock.after(ms, () => {
        signal.removeEventListener("abort", fail);
        resolve();
      });
      if (signal.aborted) fail();
      else signal.addEventListener("abort", fail, { once: true });
    }),
  after: (ms, action) => {
    if (ms <= 0) {
      const turn = setImmediate(action);
      return () => clearImmediate(turn);
    }
    const timer = setTimeout(action, ms);
    return () => clearTimeout(timer);
  },
};
