// Serves images to other nodes while this node is in a cluster. If the port is in use, the rest of the node still
// works.

import type { ImagePeers, NodeIdentity } from "../../agent/index.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import { BlobsService } from "../../proto/gen/blobs.ts";
import { BULK_BLOBS } from "../../proto/rpc/bulk-blobs.ts";
import { createClient } from "../../proto/rpc/client.ts";
import { tlsChannel } from "../../proto/rpc/channel.ts";
import { RpcServer } from "../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../proto/rpc/tls-caller.ts";
import { peerCredentials, serverCredentials } from "../../proto/rpc/tls.ts";
import { joinHostPort, splitHostPort } from "./addresses.ts";
import type { DaemonContext } from "./components.ts";

export interface ImageListenerOptions extends DaemonContext {
  readonly identity: NodeIdentity;
  readonly peers: ImagePeers;
  /** The host:port of the cluster listener. Images are served on the same host. */
  readonly listenAddr: string;
}

const CLOSE_GRACE_MS = 200;
/** The default window of 64 KiB costs twice the work and limits throughput on high-latency links. */
const BULK = { "grpc-node.flow_control_window": 1_048_576 } as const;

/** Starts image transfers between nodes, and returns a function that stops them. */
export async function openImageListener(options: ImageListenerOptions): Promise<() => Promise<void>> {
  const { identity, listenAddr, logger, options: flags, peers } = options;
  const { imagePort: port } = flags;
  const leave = peers.join(({ addr, nodeId }) => {
    const { credentials: own, options: named } = peerCredentials(identity.tls, nodeId);
    const channel = tlsChannel(addr, { credentials: own, options: { ...named, ...BULK } });
    return { client: createClient(BlobsService, channel), close: () => channel.close() };
  });
  if (port === 0) return () => Promise.try(leave);
  const credentials = serverCredentials(() => identity.tls);
  const server = new RpcServer({ logger: logger.child("images"), callerOf: tlsCallerOf });
  server.add(BULK_BLOBS, peers.handlers, { read: ["worker", "manager"] });
  const forget = identity.onChange(() => credentials.reload());
  const { host } = splitHostPort(listenAddr, { flag: "--listen-addr" });
  try {
    await server.listenTls(joinHostPort({ host, port }), credentials);
    peers.tracker.gate = { port, problem: "" };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    const problem = `it cannot listen on port ${port}/tcp (${errorText(error.cause ?? error)}); free the port and restart tsswarmd, or choose another --image-port`;
    peers.tracker.gate = { port: 0, problem };
    logger.warn("cannot serve images to other nodes", { problem });
  }
  return async () => {
    leave();
    forget();
    peers.tracker.gate = { port: 0, problem: "" };
    await server.close(CLOSE_GRACE_MS);
  };
}
