// The calls that a node makes to the leader to attach standalone containers to cluster networks. See networks.proto.

import type { AttachContainerRequest, NetworkEntry } from "../../gen/networks.ts";

export interface AttachmentClient {
  find(ref: string, signal: AbortSignal): Promise<NetworkEntry | undefined>;
  attach(request: Omit<AttachContainerRequest, "sessionId">, signal: AbortSignal): Promise<readonly string[]>;
  detach(id: string, signal: AbortSignal): Promise<void>;
}
