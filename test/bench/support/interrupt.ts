// Lets an interrupted benchmark clean up. A lab's daemons have their own sessions, so they would outlive this process.

import { constants } from "node:os";

const CLEANUP_MS_MAX = 120_000;

/**
 * Aborts the body on the first SIGINT, SIGTERM or SIGHUP, and exits once it has settled. Later signals are ignored,
 * because npm forwards a Ctrl-C that this process has already received.
 */
export async function interruptible<T>(body: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupt = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(name, () => {
      if (interrupt.signal.aborted) return;
      process.exitCode = 128 + constants.signals[name];
      // Background work fails too, and so do writes to a closed terminal. Neither may end the cleanup.
      process.on("uncaughtException", () => undefined);
      setTimeout(() => {
        console.error("cleanup timed out; run 'tsswarm lab ls' to find any lab that remains");
        process.exit();
      }, CLEANUP_MS_MAX);
      interrupt.abort(new Error(`interrupted by ${name}`));
    });
  try {
    return await body(interrupt.signal);
  } catch (error) {
    if (interrupt.signal.aborted) console.error(String(error));
    throw error;
  } finally {
    if (interrupt.signal.aborted) process.exit();
  }
}
