// The connections that the client can use. Each is opened, and its code loaded, on first use.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import type { HttpTransport } from "./http.ts";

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
  /** Cancels all calls. */
  readonly signal: AbortSignal;
}

export interface DaemonStatus {
  /** Undefined for a 0.1.0 daemon, which has no HTTP API and so no standalone containers, local networks or build cache. */
  readonly http: HttpTransport | undefined;
  readonly isManager: boolean;
}

export async function isRemote({ socketPath }: Transports): Promise<boolean> {
  return socketPath !== undefined && (await socketPath()) === undefined;
}

async function ping(transports: Transports): Promise<DaemonStatus | undefined> {
  try {
    const http = await transports.http();
    return { http, isManager: (await http.header("HEAD /_ping", { name: "swarm" })) === "active/manager" };
  } catch (error) {
    // A remote daemon always has an HTTP API.
    if (!isSwarmError(error, "Unavailable") || (await isRemote(transports))) throw error;
    return undefined;
  }
}

/** Returns undefined for a 0.1.0 daemon. */
export async function httpIfServed(transports: Transports): Promise<HttpTransport | undefined> {
  return (await ping(transports))?.http;
}

/** Prefers the ping, because the Info RPC waits for a leader. */
export async function daemonStatus(transports: Transports): Promise<DaemonStatus> {
  const status = await ping(transports);
  if (status !== undefined) return status;
  const { isManager } = await (await transports.local()).info({}, { signal: transports.signal });
  return { http: undefined, isManager };
}
