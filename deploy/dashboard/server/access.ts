// How the dashboard reaches the cluster on behalf of one signed-in user. It has no other connection.

import type { DaemonClient } from "../../client/client.ts";

export interface Access {
  /** The context, lab or manager, for the page's header. */
  readonly cluster: string;
  /** The user's name, on a server for several users. */
  readonly user?: string | undefined;
  /**
   * Opens a client as the user. It stays with one daemon, so callers open another after a failure. Aborting the signal
   * cancels its calls and closes its connections.
   */
  readonly connect: (signal: AbortSignal) => DaemonClient;
  /** Where the user's own registry credentials are found. Undefined if this host's files are not the user's. */
  readonly env: Readonly<Record<string, string | undefined>> | undefined;
  /** Aborts when the user's access ends. Its reason is shown on the page. */
  readonly signal: AbortSignal;
}
