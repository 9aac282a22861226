// A clock that skips to its next timer once pending promises have settled, so that minutes pass in milliseconds.

import type { Clock } from "../../../proto/base/clock.ts";
import { abortable } from "../../../proto/base/abort.ts";

export function skippingClock(onSkip?: (nowMs: number) => void): Clock {
  let nowMs = 0;
  const timers = new Set<{ readonly atMs: number; readonly action: () => void }>();
  const fireNext = (): void => {
    const [next] = [...timers].sort((a, b) => a.atMs - b.atMs);
    if (next === undefined) return;
    timers.delete(next);
    nowMs = Math.max(nowMs, next.atMs);
    onSkip?.(nowMs);
    next.action();
  };
  const after: Clock["after"] = (ms, action) => {
    const timer = { atMs: nowMs + ms, action };
    timers.add(timer);
    setImmediate(fireNext);
    return () => void timers.delete(timer);
  };
  return {
    now: () => nowMs,
    monotonicMs: () => nowMs,
    after,
    sleep: (ms, signal) => {
      const { promise, resolve } = Promise.withResolvers<undefined>();
      return abortable(promise, signal).finally(after(ms, () => resolve(undefined)));
    },
  };
}
