// Retries, polls and watches across leader changes and daemon restarts. Calls are repeated even if their outcome is
// unknown, so they must be reads or carry a request ID. When the client's signal aborts, all throw its reason.

import { childSignal } from "../../proto/base/abort.ts";
import { SwarmError, isSwarmError, unavailable } from "../../proto/base/errors.ts";
import type { StoreChange, WatchRequest } from "../../proto/gen/control.ts";
import { isFromDaemon } from "./errors.ts";
import type { OperationClient } from "./operation.ts";

/** Long enough for an election or a daemon restart. */
export const OUTAGE_MS = 60_000;
const RETRY_MS = 250;

export type Waiter = Pick<OperationClient, "clock" | "signal">;

export interface OutageOptions {
  /** How long calls may keep failing. A function is called after each failure. */
  readonly outageMs?: number | (() => number);
  /** No earlier call has reached the daemon, so one that is not running is reported at once. */
  readonly isFirstCall?: boolean;
  /** Called before each retry. */
  readonly onOutage?: (error: SwarmError) => void;
  /** Replaces the last error of an outage that lasted too long. */
  readonly outageError?: (last: SwarmError) => Error;
}

/**
 * Returns the result of a wait, or undefined to keep waiting. What it throws is never retried. `elapsedMs` is the time
 * since the first response, without outages: measure every limit on progress with it.
 */
export type Check<Value, Result> = (
  value: Value,
  elapsedMs: number,
) => Result | undefined | Promise<Result | undefined>;

export interface WatchUpdate {
  /** Empty for a tick. */
  readonly changes: readonly StoreChange[];
  /** The changes list all objects that exist, so earlier state must be discarded. */
  readonly isSnapshot: boolean;
}

/** A connection that breaks during a call may also be reported as Cancelled or Internal. */
export function isTransient(error: unknown): error is SwarmError {
  return isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded", "Cancelled", "Internal");
}

/** An `outageError` that says what becomes of the work. */
export function lostContact(outlook: string): (last: SwarmError) => SwarmError {
  return (cause) => new SwarmError("Unavailable", `lost contact with the managers; ${outlook}`, { cause });
}

export async function retry<T>(client: Waiter, call: () => Promise<T>, options: OutageOptions = {}): Promise<T> {
  return (await poll(client, { ...options, read: call, everyMs: 0 }, (value) => ({ value }))).value;
}

export function poll<Value, Result>(
  client: Waiter,
  { everyMs, read, ...options }: OutageOptions & { readonly read: () => Promise<Value>; readonly everyMs: number },
  check: Check<Value, Result>,
): Promise<Result> {
  async function* open(): AsyncGenerator<Value> {
    for (;;) {
      yield await read();
      await client.clock.sleep(everyMs, client.signal);
    }
  }
  return follow(client, { ...options, open }, check);
}

/** Follows a stream, and opens it again if it breaks or ends before `check` has a result. */
export async function follow<Value, Result>(
  { clock, signal }: Waiter,
  options: OutageOptions & { readonly open: () => AsyncIterable<Value> },
  check: Check<Value, Result>,
): Promise<Result> {
  let isReached = options.isFirstCall !== true;
  let elapsedMs = 0;
  let respondedMs: number | undefined;
  let lostMs: number | undefined;
  for (;;) {
    let failure = unavailable("the manager stopped responding");
    let isChecking = false;
    try {
      for await (const value of options.open()) {
        const nowMs = clock.monotonicMs();
        // An outage counts as one retry, so that limits also end a wait whose every connection breaks.
        if (respondedMs !== undefined) elapsedMs += lostMs === undefined ? nowMs - respondedMs : RETRY_MS;
        [respondedMs, lostMs, isReached, isChecking] = [nowMs, undefined, true, true];
        const result = await check(value, elapsedMs);
        if (result !== undefined) return result;
        isChecking = false;
      }
    } catch (error) {
      signal.throwIfAborted();
      if (isChecking || !isTransient(error)) throw error;
      // Callers take Cancelled for Ctrl-C.
      if (error.code !== "Cancelled") failure = error;
      isReached ||= isFromDaemon(error);
      if (!isReached) throw failure;
    }
    lostMs ??= clock.monotonicMs();
    const { outageMs = OUTAGE_MS } = options;
    if (clock.monotonicMs() - lostMs >= (typeof outageMs === "number" ? outageMs : outageMs()))
      throw options.outageError?.(failure) ?? failure;
    options.onOutage?.(failure);
    await clock.sleep(RETRY_MS, signal);
  }
}

type Watcher = Waiter & Pick<OperationClient, "control">;

interface WatchOptions extends OutageOptions, Pick<WatchRequest, "kinds"> {
  readonly serviceId?: string;
  /** The longest time between two checks while connected. A function is called after each check. */
  readonly tickMs?: number | (() => number);
}

/** Watches the cluster's objects. Each connection starts with one complete snapshot. */
export function watch<Result>(
  client: Watcher,
  options: WatchOptions,
  check: Check<WatchUpdate, Result>,
): Promise<Result> {
  return follow(client, { ...options, open: () => updates(client, options) }, check);
}

/** Lists objects once, without retries. */
export function readSnapshot(client: Watcher, kinds: WatchOptions["kinds"]): Promise<readonly StoreChange[]> {
  return watch(client, { kinds, outageMs: 0 }, ({ changes }) => changes);
}

async function* updates(client: Watcher, { kinds, serviceId = "", tickMs }: WatchOptions): AsyncGenerator<WatchUpdate> {
  const control = await client.control();
  using watching = childSignal(client.signal);
  let snapshot: StoreChange[] | undefined = [];
  try {
    const stream = control.watch({ kinds, serviceId, includePresent: true }, { signal: watching.signal });
    const messages = stream[Symbol.asyncIterator]();
    for (;;) {
      const next = messages.next();
      if (snapshot === undefined && tickMs !== undefined)
        while (await outlasts(client, next, typeof tickMs === "number" ? tickMs : tickMs()))
          yield { changes: [], isSnapshot: false };
      const message = await next;
      if (message.done === true) return;
      const { changes } = message.value;
      // An empty message marks the end of the snapshot.
      if (snapshot !== undefined && changes.length > 0) snapshot.push(...changes);
      else {
        yield { changes: snapshot ?? changes, isSnapshot: snapshot !== undefined };
        snapshot = undefined;
      }
    }
  } catch (error) {
    // The leader drops a watch that falls behind.
    throw isSwarmError(error, "ResourceExhausted") ? new SwarmError("Unavailable", error.message, error) : error;
  } finally {
    watching.abort(new SwarmError("Cancelled", "the wait has ended"));
  }
}

function outlasts({ clock, signal }: Waiter, pending: Promise<unknown>, ms: number): Promise<boolean> {
  const timer = childSignal(signal);
  return Promise.race([pending.then(() => false), clock.sleep(ms, timer.signal).then(() => true)]).finally(() => {
    timer.abort();
    timer.release();
  });
}
