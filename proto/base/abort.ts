// AbortSignal helpers. Each removes its listeners when done, because parent signals live as long as the daemon.

import type { Clock } from "./clock.ts";
import { SwarmError } from "./errors.ts";

export interface ChildAbort extends Disposable {
  readonly signal: AbortSignal;
  abort(reason?: unknown): void;
  /** Detaches from the parent. Call it once the work that used the signal has settled. */
  release(): void;
}

/** Creates a signal that aborts with its parent and can also be aborted directly. */
export function childSignal(parent: AbortSignal): ChildAbort {
  const controller = new AbortController();
  const forward = (): void => controller.abort(parent.reason);
  if (parent.aborted) forward();
  else parent.addEventListener("abort", forward, { once: true });
  const release = (): void => parent.removeEventListener("abort", forward);
  return { signal: controller.signal, abort: (reason) => controller.abort(reason), release, [Symbol.dispose]: release };
}

/** Settles like `promise`, or rejects with the signal's reason when it aborts. `promise` itself is not cancelled. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(signal.reason as Error);
    if (signal.aborted) {
      promise.catch(() => undefined);
      fail();
      return;
    }
    signal.addEventListener("abort", fail, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", fail));
  });
}

/** Resolves when the signal aborts. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

/** Runs `action` with a signal that aborts with DeadlineExceeded after `ms`, or when `parent` aborts. */
export async function withDeadline<T>(
  options: { readonly clock: Clock; readonly ms: number; readonly what: string; readonly parent?: AbortSignal },
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  using child = childSignal(options.parent ?? new AbortController().signal);
  const cancel = options.clock.after(options.ms, () =>
    child.abort(new SwarmError("DeadlineExceeded", `${options.what} took longer than ${options.ms / 1000} s`)),
  );
  try {
    return await action(child.signal);
  } finally {
    cancel();
  }
}
