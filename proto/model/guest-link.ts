// What a node asks the leader for containers that are no tasks and want to be on the cluster's networks. networks.proto explains the calls.

import type { AttachContainerRequest, NetworkEntry } from "../gen/networks.ts";

export interface GuestLink {
  find(ref: string, signal: AbortSignal): Promise<NetworkEntry | undefined>;
  attach(request: Omit<AttachContainerRequest, "sessionId">, signal: AbortSignal): Promise<readonly string[]>;
  detach(id: string, signal: AbortSignal): Promise<void>;
}
