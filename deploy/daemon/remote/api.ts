// The Docker API server, as the cluster port and the agent use it.

import type { Socket } from "node:net";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import type { SignIns } from "../access/sign-ins.ts";
import type { Peer } from "../http/server/peer.ts";

export type UserCaller = Extract<Caller, { readonly kind: "user" }>;

export interface RemoteApi {
  /** Looks up the user of a new connection. Throws Unauthenticated, or Unavailable without a quorum. */
  authenticate(caller: UserCaller, signal: AbortSignal): Promise<NormalizedUser>;
  acceptAs(socket: Socket, peer: Peer): void;
  /** Waits until the daemon has started. */
  readonly signIns: (signal: AbortSignal) => Promise<SignIns>;
}
