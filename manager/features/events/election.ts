// A new leader first commits an entry that records its election, so every manager knows the leader at any point in
// time.

import type { Clock } from "../../../proto/base/clock.ts";
import { unlessCode } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { Election } from "../../../proto/gen/control.ts";
import { isNotApplied } from "../../persistence/store/not-applied.ts";
import type { Store } from "../../persistence/store/store.ts";

const RETRY_MS = 1_000;

/** Writes at most once: an attempt that may have been committed is not retried. */
export async function recordElection(
  { clock, store }: { readonly clock: Clock; readonly store: Store },
  elected: Election,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return;
  const write = (): Promise<void> => store.update(() => undefined, { elected });
  await retry({ clock, signal, delay: RETRY_MS, retryIf: isNotApplied }, write).catch(unlessCode());
}
