// The client of one connection to the Docker API. It is determined when the connection is accepted, never by a request.

import { userAuthor } from "../../../../proto/model/users/user.ts";
import type { Caller } from "../../../../proto/rpc/caller.ts";

export const REQUESTS_PER_USER_MAX = 128;

/** The callers that may use the Docker API. */
export type ApiCaller = Extract<Caller, { readonly kind: "local" | "user" }>;

export interface Peer {
  readonly caller: ApiCaller;
  /** Whether the client is a process of this host, which may name the user who ran sudo. */
  readonly isOnUnixSocket: boolean;
  /**
   * Waits for the client's turn, and counts a request until the signal aborts. Throws ResourceExhausted. Absent if the
   * client has no limits of its own.
   */
  readonly admit?: (signal: AbortSignal) => Promise<void>;
}

/** The name under which the node's events record a caller. */
export function eventAuthor(caller: ApiCaller): string {
  return caller.kind === "user" ? userAuthor(caller.name) : (caller.user ?? "root");
}
