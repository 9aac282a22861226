// The connections that the client can use. Each is opened, and its code loaded, on first use.

import type { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import type { HttpTransport } from "./http.ts";

export interface UploadOptions {
  /**
   * The result stays on the daemon's node, where later commands look for it. Those still go to a manager that is full,
   * and would find an outdated image there, so the upload moves only if the manager is gone.
   */
  readonly isForNode?: boolean;
}

export interface Transports {
  /** The API of this node's daemon. */
  readonly local: () => Promise<Client<typeof LocalService>>;
  /** The cluster's API, which only a manager serves. */
  readonly control: () => Promise<Client<typeof ControlService>>;
  /** Docker's API of the same daemon. */
  readonly http: () => Promise<HttpTransport>;
  /** The path of the socket that identifies the daemon. Undefined for a remote daemon. */
  readonly socketPath?: () => Promise<string | undefined>;
  /** Whether the connection may be that of a user with a role, rather than of root. */
  readonly mayBeUser?: () => Promise<boolean>;
  /**
   * Calls `send`, which must be safe to repeat. If it fails because the manager is full or gone, it and all later calls
   * go to another manager of the context. Absent if there is no choice of managers.
   */
  readonly upload?: <T>(send: () => Promise<T>, options?: UploadOptions) => Promise<T>;
  /** Cancels all calls. */
  readonly signal: AbortSignal;
}

export async function isRemote({ socketPath }: Transports): Promise<boolean> {
  return socketPath !== undefined && (await socketPath()) === undefined;
}

/** Uses the ping, because the Info RPC waits for a leader. */
export async function isManager({ http }: Transports): Promise<boolean> {
  return (await (await http()).header("HEAD /_ping", { name: "swarm" })) === "active/manager";
}
