// Waits until the managers have applied a change of the unlock key, for the CLI and the Docker API.

import { SwarmError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { GetUnlockKeyResponse } from "../../../../proto/gen/autolock.ts";
import { type Waiter, poll } from "../../follow.ts";

const WAIT_MS = 90_000;
const POLL_MS = 200;
/** A manager reconnects to the others when it replaces its node key, so it must stay unreachable for this long. */
const UNREACHABLE_MS = 3_000;

/** Resolves when only unreachable managers are pending. Throws DeadlineExceeded, naming the others. */
export function untilRewrapped(
  read: () => Promise<GetUnlockKeyResponse>,
  client: Waiter,
): Promise<GetUnlockKeyResponse> {
  const outageError = (): SwarmError => unconfirmed("the managers");
  let quietSinceMs: number | undefined;
  const onOutage = (): void => (quietSinceMs = undefined);
  return poll(client, { read, everyMs: POLL_MS, outageMs: WAIT_MS, onOutage, outageError }, (status, elapsedMs) => {
    const busy = status.pending.filter(({ reachable }) => reachable).map(({ name }) => name);
    if (busy.length > 0 || quietSinceMs === undefined) quietSinceMs = elapsedMs;
    if (busy.length > 0 && elapsedMs >= WAIT_MS) throw unconfirmed(busy.join(", "));
    return status.pending.length === 0 || elapsedMs - quietSinceMs >= UNREACHABLE_MS ? status : undefined;
  });
}

function unconfirmed(names: string): SwarmError {
  return new SwarmError(
    "DeadlineExceeded",
    `the change is stored, but ${names} did not confirm it: keep any previous unlock key, ` +
      "see the daemon's log there, and run `tsswarm swarm unlock-key` for the current key and the managers that lack it",
  );
}

/** Undefined if every manager has applied the last change. */
export function pendingWarning({ key, pending }: GetUnlockKeyResponse): WarningText | undefined {
  if (pending.length === 0) return undefined;
  const names = pending.map(({ name }) => name).join(", ");
  return key === ""
    ? asWarning(
        "autolock-pending",
        `autolock is still on for these managers: ${names}. Keep the last unlock key until they have rejoined.`,
      )
    : asWarning(
        "autolock-pending",
        `these managers do not use this key yet: ${names}. Until they have rejoined, they need the previous key, or are unprotected if there was none.`,
      );
}
