// Watches one restic process. To stop it, it is first interrupted, so that it can remove its lock.

import type { ConfinedExit, ConfinedProcess } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { printDuration } from "../../../proto/base/units.ts";

const POLL_MS = 1_000;
const UNCOUNTED_MS_MAX = 86_400_000;
const INTERRUPT_MS = 3_000;
/** From 0.17, restic retries this for 15 minutes, even with wrong credentials. */
const OPEN_FAILED = "Stat(<config/>) returned error";
const OPEN_ATTEMPTS_MAX = 3;
const STDERR_CHARS_MAX = 4_096;

/** restic is stopped once it has read and written less than `progressBytes` in `stallMs`. */
export interface Limits {
  readonly stallMs: number;
  /** More than retries, status lines and lock refreshes add up to during a stall. */
  readonly progressBytes: number;
}

export interface Supervision {
  readonly clock: Clock;
  readonly limits: Limits;
  readonly onErrors: ((text: string) => void) | undefined;
  readonly input: string | undefined;
  readonly onOutput: (chunk: Buffer) => unknown;
  readonly onWritten: ((bytes: number) => void) | undefined;
  /** Creates the error for a process that is stopped. `why` applies unless its error output names a cause. */
  readonly failure: (stopped: { readonly why: string; readonly stderr: string }) => Error;
}

/** Settles only after the process has exited. */
export async function supervise(
  start: (kill: AbortSignal) => ConfinedProcess,
  { clock, input, limits, onErrors, onOutput, onWritten, failure }: Supervision,
  signal: AbortSignal,
): Promise<ConfinedExit> {
  signal.throwIfAborted();
  const kill = new AbortController();
  const child = start(kill.signal);
  let stopped: { readonly reason: unknown } | undefined;
  let cancelTimer: () => void;
  const stop = (reason: unknown): void => {
    if (stopped !== undefined) return;
    stopped = { reason };
    child.interrupt();
    cancelTimer();
    cancelTimer = clock.after(INTERRUPT_MS, () => kill.abort(reason));
  };
  let stderr = "";
  child.stderr.on("data", (text: string) => {
    onErrors?.(text);
    stderr = (stderr + text).slice(-STDERR_CHARS_MAX);
    if (stderr.split(OPEN_FAILED).length > OPEN_ATTEMPTS_MAX) stop(failure({ why: "restic cannot open it", stderr }));
  });
  let mark = { atMs: clock.monotonicMs(), bytes: 0 };
  const poll = (): void => {
    cancelTimer = clock.after(POLL_MS, poll);
    const io = child.io();
    if (io !== undefined) onWritten?.(io.writtenBytes);
    // Without counters, a stall cannot be told from work.
    const bytes = io === undefined ? mark.bytes : io.readBytes + io.writtenBytes;
    if (bytes - mark.bytes >= limits.progressBytes) mark = { atMs: clock.monotonicMs(), bytes };
    const ms = io === undefined ? UNCOUNTED_MS_MAX : limits.stallMs;
    if (clock.monotonicMs() - mark.atMs >= ms)
      stop(failure({ why: `restic made no progress for ${printDuration(ms)}`, stderr }));
  };
  cancelTimer = clock.after(POLL_MS, poll);
  const onAbort = (): void => stop(signal.reason);
  signal.addEventListener("abort", onAbort, { once: true });
  const drained = new Promise((resolve) => child.stdout.on("close", resolve));
  child.stdout.on("data", (chunk: Buffer) => {
    try {
      const taken = stopped === undefined ? onOutput(chunk) : undefined;
      if (!(taken instanceof Promise)) return;
      child.stdout.pause();
      void taken.catch(stop).then(() => child.stdout.resume());
    } catch (error) {
      stop(error);
    }
  });
  child.stdin.end(input);
  try {
    const exit = await child.exited;
    await drained;
    if (stopped !== undefined) throw stopped.reason;
    return exit;
  } finally {
    cancelTimer();
    signal.removeEventListener("abort", onAbort);
  }
}
