// Idle timeouts for copies. A copy blocks its container's start and removal, so it must end if the client disconnects
// or stalls.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";

export const IDLE_TIMEOUT_MS = 300_000;

/** Yields from `source`, and closes it even if the reader never resumes. */
export async function* withReaderTimeout<T>(
  source: AsyncGenerator<T, void>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<T> {
  const state = { isCut: false };
  const cut = (): void => {
    state.isCut = true;
    // There is no caller left to report a failure to.
    source.return().catch(() => undefined);
  };
  signal.throwIfAborted();
  signal.addEventListener("abort", cut, { once: true });
  try {
    for await (const item of source) {
      const cancel = clock.after(IDLE_TIMEOUT_MS, cut);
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
  if (state.isCut)
    throw new SwarmError("DeadlineExceeded", `the client did not read the response for ${IDLE_TIMEOUT_MS / 1000} s`);
}

/** Yields from `source`, and fails if it stalls. */
export async function* withSenderTimeout<T>(
  source: AsyncIterable<T>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<T> {
  const iterator = source[Symbol.asyncIterator]();
  const bound = { clock, ms: IDLE_TIMEOUT_MS, what: "waiting for more archive data", parent: signal };
  try {
    for (;;) {
      const next = await withDeadline(bound, (until) => abortable(iterator.next(), until));
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    // Not awaited: `return` never settles while the source is waiting for data.
    iterator.return?.().catch(() => undefined);
  }
}
