// Waits until the managers have applied a change of the unlock key, for the CLI and the Docker API.

import type { Clock } from "../../base/clock.ts";
import { SwarmError, isSwarmError } from "../../base/errors.ts";
import type { GetUnlockKeyResponse } from "../../gen/autolock.ts";

const WAIT_MS = 90_000;
const POLL_MS = 200;
/** A manager reconnects to the others when it replaces its node key, so it must stay unreachable for this long. */
const UNREACHABLE_MS = 3_000;

/** Resolves when only unreachable managers are pending. Throws DeadlineExceeded, naming the others. */
export async function untilRewrapped(
  read: () => Promise<GetUnlockKeyResponse>,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<GetUnlockKeyResponse> {
  const startMs = clock.monotonicMs();
  let busyAtMs = startMs;
  for (;;) {
    const status = await read().catch((error: unknown) => {
      signal.throwIfAborted();
      if (!isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded", "Cancelled")) throw error;
      return undefined;
    });
    const nowMs = clock.monotonicMs();
    const busy = status?.pending.filter(({ reachable }) => reachable).map(({ name }) => name);
    if (busy?.length !== 0) busyAtMs = nowMs;
    if (status !== undefined && (status.pending.length === 0 || nowMs - busyAtMs >= UNREACHABLE_MS)) return status;
    if (nowMs - startMs >= WAIT_MS && busy?.length !== 0)
      throw new SwarmError(
        "DeadlineExceeded",
        `the change is stored, but ${busy?.join(", ") ?? "the managers"} did not confirm it: keep any previous unlock key, ` +
          "see the daemon's log there, and run `tsswarm swarm unlock-key` for the current key and the managers that lack it",
      );
    await clock.sleep(POLL_MS, signal);
  }
}

/** Undefined if every manager has applied the last change. */
export function pendingWarning({ key, pending }: GetUnlockKeyResponse): string | undefined {
  if (pending.length === 0) return undefined;
  const names = pending.map(({ name }) => name).join(", ");
  return key === ""
    ? `autolock is still on for these managers: ${names}. Keep the last unlock key until they have rejoined.`
    : `these managers do not use this key yet: ${names}. Until they have rejoined, they need the previous key, or are unprotected if there was none.`;
}
