// A client that the watch, views and streams of one user share, because each connection costs a TLS handshake or an
// ssh process. It is closed when its last holder is done, so reconnecting the watch cancels no other call.

import { type ChildAbort, childSignal } from "../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import type { DaemonClient } from "../../../client/client.ts";
import type { Access } from "../access.ts";

export class SharedConnection {
  readonly #lifetime: ChildAbort;
  readonly #client: DaemonClient;
  #holders = 0;

  constructor(access: Access, parent: AbortSignal) {
    this.#lifetime = childSignal(parent);
    this.#client = access.connect(this.#lifetime.signal);
  }

  /** Keeps the connection open until the signal aborts. */
  hold(signal: AbortSignal): DaemonClient {
    signal.throwIfAborted();
    this.#holders += 1;
    signal.addEventListener("abort", () => this.#release(), { once: true });
    return this.#client;
  }

  #release(): void {
    this.#holders -= 1;
    if (this.#holders > 0) return;
    this.#lifetime.abort(new SwarmError("Cancelled", "the connection is no longer used"));
    this.#lifetime.release();
  }
}

/** Requests to Docker's API can be cancelled only by closing their client, so only RPCs use the shared one. */
export function streamClient(shared: DaemonClient, access: Access, signal: AbortSignal): DaemonClient {
  // A client connects on its first call.
  const { control, isLimitedUser, isRemote, local } = shared;
  return { ...access.connect(signal), control, local, isLimitedUser, isRemote };
}

/** Runs `action` with a signal that aborts with any of the parents, and when the action has settled. */
export async function scoped<T>(
  parents: readonly AbortSignal[],
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const scope = childOfAll(parents);
  try {
    return await action(scope.signal);
  } finally {
    scope.abort();
  }
}

/** Aborting the signal also detaches it from the parents. */
export function childOfAll(parents: readonly AbortSignal[]): AbortController {
  const child = new AbortController();
  for (const parent of parents) {
    if (parent.aborted) child.abort(parent.reason);
    else parent.addEventListener("abort", () => child.abort(parent.reason), { signal: child.signal });
  }
  return child;
}
