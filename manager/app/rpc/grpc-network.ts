// The production network: carries calls and Raft messages over gRPC connections that the daemon opens with this node's
// certificate.

import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { abortable } from "../../../proto/base/abort.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { RaftService } from "../../../proto/gen/raft.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import type { RpcChannel } from "../../../proto/rpc/channel.ts";
import { probeLock } from "../../../proto/rpc/lock-probe.ts";
import { ACCESS } from "./access.ts";
import { type TunnelPing, tcpHostProbe } from "../../mechanisms/dispatcher/liveness/host-probe.ts";
import type { ManagerNetwork } from "../../mechanisms/peers/network.ts";
import type { ManagerLink } from "../../mechanisms/peers/peers.ts";
import { GrpcTransport } from "../../persistence/replication/grpc/grpc-transport.ts";
import { raftHandlers } from "../../persistence/replication/grpc/raft-handlers.ts";

export interface GrpcNetworkOptions {
  /** host:port of this manager. */
  readonly advertiseAddr: string;
  /** Uses this node's current certificate. */
  readonly dial: (addr: string) => RpcChannel;
  readonly pingTunnel?: TunnelPing;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export function grpcNetwork(options: GrpcNetworkOptions): ManagerNetwork {
  const { advertiseAddr, clock, dial, random } = options;
  return {
    connect: (addr) => linkOver(dial(addr)),
    probeHost: tcpHostProbe(clock, options.pingTunnel),
    probeLock,
    raft: (receiver, self, checkPeer) => {
      const logger = options.logger.child("raft");
      const transport = new GrpcTransport({
        self: { ...self, addr: advertiseAddr },
        receiver,
        dial,
        clock,
        random,
        logger,
      });
      return {
        transport,
        register: (server) =>
          server.add(RaftService, raftHandlers({ transport, receiver, checkPeer, clock, logger }), ACCESS.raft),
        reconnect: () => transport.reconnect(),
        close: () => transport.close(),
      };
    },
  };
}

function linkOver(channel: RpcChannel): ManagerLink {
  return {
    client: (service) => createClient(service, channel),
    ready: ({ signal, timeoutMs }) => {
      const connected = Promise.withResolvers<unknown>();
      channel.client.waitForReady(systemClock.now() + timeoutMs, (error) => {
        if (error === undefined) connected.resolve(undefined);
        else {
          const message = `no manager responded at ${channel.peer} within ${timeoutMs / 1_000} s`;
          connected.reject(new SwarmError("Unavailable", message, { cause: error }));
        }
      });
      return abortable(connected.promise, signal).then(() => undefined);
    },
    close: () => channel.close(),
  };
}
