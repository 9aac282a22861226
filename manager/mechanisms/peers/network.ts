// The manager's network interface: connections for calls to other managers, and the Raft transport. Production uses
// gRPC (grpc-network.ts). Tests and the simulator use an in-memory network.

import type { Caller } from "../../../proto/rpc/caller.ts";
import type { RpcServer } from "../../../proto/rpc/server.ts";
import type { HostProbe } from "../dispatcher/liveness/host-watch.ts";
import type { LockProbe } from "../dispatcher/liveness/locked-managers.ts";
import type { ManagerLink } from "./peers.ts";
import type { Transport, TransportReceiver } from "../../persistence/replication/transport.ts";

/** This manager's identity. */
export interface NetworkSelf {
  readonly raftId: number;
  readonly nodeId: string;
  readonly clusterId: string;
}

export interface RaftTransport {
  readonly transport: Transport;
  /** Registers the service that other managers' transports call. */
  register(server: Pick<RpcServer, "add">): void;
  /** Reopens connections with the current certificate. */
  reconnect(): void;
  close(): void;
}

export interface ManagerNetwork {
  /** Connects lazily, so an unreachable address is not an error yet. */
  connect(addr: string): ManagerLink;
  /** `checkPeer` throws if the caller is no longer a manager, regardless of its certificate. */
  raft(receiver: TransportReceiver, self: NetworkSelf, checkPeer: (caller: Caller) => void): RaftTransport;
  /** If unset, only heartbeats detect dead nodes. */
  readonly probeHost?: HostProbe;
  readonly probeLock?: LockProbe | undefined;
}
