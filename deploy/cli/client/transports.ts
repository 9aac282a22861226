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
  /** Cancels all calls. */
  readonly signal: AbortSignal;
}

/** Returns undefined for a 0.1.0 daemon, which has no HTTP API and so no standalone containers, local networks or build cache. */
export async function httpIfServed(transports: Transports): Promise<HttpTransport | undefined> {
  try {
    const http = await transports.http();
    await http.send("HEAD /_ping");
    return http;
  } catch (error) {
    if (!isSwarmError(error, "Unavailable")) throw error;
    return undefined;
  }
}

/** Prefers the ping, because the Info RPC waits for a leader. */
export async function isManager(transports: Transports): Promise<boolean> {
  const http = await httpIfServed(transports);
  if (http !== undefined) return (await http.header("HEAD /_ping", { name: "swarm" })) === "active/manager";
  return (await (await transports.local()).info({}, { signal: transports.signal })).isManager;
}
