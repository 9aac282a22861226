// A copy keeps its container from being started and removed. These end one whose client has gone, or stands still.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";

export const PATIENCE_MS = 300_000;

/** What `source` yields. It is returned from also when its reader never comes back. */
export async function* whileRead<T>(
  source: AsyncGenerator<T, void>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<T> {
  const state = { isCut: false };
  const cut = (): void => {
    state.isCut = true;
    // Nobody is left to hear of a failure.
    source.return().catch(() => undefined);
  };
  signal.throwIfAborted();
  signal.addEventListener("abort", cut, { once: true });
  try {
    for await (const item of source) {
      const cancel = clock.after(PATIENCE_MS, cut);
      try {
        yield item;
      } finally {
        cancel();
      }
    }
  } finally {
    signal.removeEventListener("abort", cut);
  }
  signal.throwIfAborted();
  if (state.isCut) throw new SwarmError("DeadlineExceeded", `the answer was not read for ${PATIENCE_MS / 1000} s`);
}

/** What `source` yields, as long as it does. */
export async function* whileSent<T>(source: AsyncIterable<T>, clock: Clock, signal: AbortSignal): AsyncGenerator<T> {
  const iterator = source[Symbol.asyncIterator]();
  const bound = { clock, ms: PATIENCE_MS, what: "the next piece of the archive", parent: signal };
  try {
    for (;;) {
      const next = await withDeadline(bound, (until) => abortable(iterator.next(), until));
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    // A source that waits for its next piece would never settle its end: nobody waits for it.
    iterator.return?.().catch(() => undefined);
  }
}
