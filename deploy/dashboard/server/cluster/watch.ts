// Runs one watch on one connection. A quiet watch looks like a dead one, so the leader is also probed.

import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import type { DaemonClient } from "../../../client/client.ts";
import type { ViewContext } from "../handlers.ts";
import { scoped } from "./connection.ts";
import { type Identity, identify } from "./identity.ts";
import { decodeWatchMessage, pooled } from "./pool.ts";
import { MutableSnapshot, type Snapshot, WATCHED_KINDS } from "../../../client/queries/snapshot.ts";

/** Longer than the client's own search for a manager, whose error is more specific. */
const CONNECT_MS = 30_000;
const PROBE_MS = 2_000;
/** Longer than a manager waits for a leader. */
const IDLE_MS = 5_000;
/** The leader delays changes this long only if there are many, and many users. */
const COALESCE_MS = 10_000;

export interface WatchOptions {
  readonly client: DaemonClient;
  readonly clock: Clock;
  /** Called before the first snapshot, and after each probe. */
  readonly onIdentity: (identity: Identity) => void;
  /** Called when the snapshot is complete, and after each change. */
  readonly onSnapshot: (snapshot: Snapshot) => void;
}

/** Throws when the watch ends, for whatever reason. */
export function watchCluster(options: WatchOptions, parent: AbortSignal): Promise<never> {
  const { client, clock, onIdentity } = options;
  return scoped([parent], async (signal) => {
    const control = await abortable(client.control(), signal);
    const identity = await withDeadline({ clock, ms: CONNECT_MS, what: "connecting", parent: signal }, (until) =>
      abortable(identify(control, until), until),
    );
    onIdentity(identity);
    let messages = 0;
    const probe = async (): Promise<never> => {
      for (;;) {
        await clock.sleep(PROBE_MS, signal);
        const before = messages;
        const deadline = { clock, ms: IDLE_MS, what: "the daemon's response", parent: signal };
        const current = await withDeadline(deadline, (until) =>
          abortable(identify(control, until, identity), until),
        ).catch((error: unknown) => {
          // A busy daemon would only get busier by sending everything again.
          if (isSwarmError(error, "DeadlineExceeded") && messages > before) return undefined;
          throw error;
        });
        if (current === undefined) continue;
        onIdentity(current);
        if (current.key !== identity.key) throw unavailable("the user's permissions have changed");
      }
    };
    const replicate = (kinds: readonly string[]): Promise<never> =>
      follow({ ...options, control, kinds, onMessage: () => (messages += 1) }, signal);
    const following = replicate(WATCHED_KINDS).catch((error: unknown) => {
      // An older leader rejects kinds that it does not have.
      if (isSwarmError(error, "InvalidArgument")) return replicate([]);
      throw error;
    });
    return Promise.race([following, probe()]);
  });
}

interface FollowOptions extends Pick<WatchOptions, "onSnapshot"> {
  readonly control: ViewContext["control"];
  readonly kinds: readonly string[];
  readonly onMessage: () => void;
}

async function follow({ control, kinds, onMessage, onSnapshot }: FollowOptions, signal: AbortSignal): Promise<never> {
  const snapshot = new MutableSnapshot(pooled);
  let isComplete = false;
  const request = { kinds, serviceId: "", includePresent: true, coalesceMs: COALESCE_MS };
  for await (const { changes } of control.watch(request, { signal, decode: decodeWatchMessage })) {
    signal.throwIfAborted();
    onMessage();
    for (const change of changes) snapshot.apply(change);
    isComplete ||= changes.length === 0;
    if (isComplete) onSnapshot(snapshot);
  }
  throw unavailable("the daemon ended the watch");
}
