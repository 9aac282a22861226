// Serves images and volumes to other nodes while this node is in a cluster. Peers learn the port from the leader, so the
// next one will do unless --image-port is set. While no port is free, the rest of the node works and the listener retries.
// Across NAT, the same calls take the tunnel.

import type { ImagePeers, NatTraversal, NodeIdentity, VolumeJobs, VolumeLeases } from "../../../agent/index.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import { BlobsService } from "../../../proto/gen/blobs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { BULK_BLOBS } from "../../../proto/rpc/bulk-blobs.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { type RpcChannel, tlsChannel } from "../../../proto/rpc/channel.ts";
import { type RouteConnection, RpcServer } from "../../../proto/rpc/server.ts";
import { TlsCallers } from "../../../proto/rpc/tls-caller.ts";
import { peerCredentials, serverCredentials } from "../../../proto/rpc/tls.ts";
import { VOLUME_PIPE } from "../../../proto/rpc/volume-pipe.ts";
import { joinHostPort, splitHostPort } from "../addresses/addresses.ts";
import type { DaemonContext } from "../components.ts";
import { releaseDefaultImagePort } from "./image-port.ts";
import { withPipeSocket } from "./pipe-socket-client.ts";
import { PipeSockets } from "./pipe-socket-server.ts";

export interface ImageListenerOptions extends DaemonContext {
  readonly identity: NodeIdentity;
  readonly peers: ImagePeers;
  readonly nat: NatTraversal;
  readonly volumeJobs: Pick<VolumeJobs, "handlers" | "join">;
  readonly leases: Pick<VolumeLeases, "noteAddress" | "route">;
  /** The host:port of the cluster listener. Images are served on the same host. */
  readonly listenAddr: string;
}

const CLOSE_GRACE_MS = 200;
const RETRY_MS = 10_000;
/** The default window of 64 KiB costs twice the work and limits throughput on high-latency links. */
const BULK = { "grpc-node.flow_control_window": 1_048_576 } as const;
/** On a slow link, a ping waits behind a full window of data. A dead peer is noticed 10 s later than this. */
const PING_TIMEOUT_MS = 20_000;
const PIPE = { "grpc-node.flow_control_window": 2_097_152, "grpc.keepalive_timeout_ms": PING_TIMEOUT_MS } as const;

/** Starts image transfers between nodes, and returns a function that stops them. */
export async function openImageListener(options: ImageListenerOptions): Promise<() => Promise<void>> {
  const { clock, identity, leases, listenAddr, logger, nat, options: flags, peers, random, volumeJobs } = options;
  const { imagePort: port } = flags;
  const dial = (
    peer: { readonly addr: string; readonly nodeId: string },
    tuning: typeof BULK | typeof PIPE,
  ): RpcChannel & { readonly tunnel?: ReturnType<NatTraversal["dial"]> } => {
    const { credentials: own, options: named } = peerCredentials(identity.tls, peer.nodeId);
    const security = { credentials: own, options: { ...named, ...tuning } };
    const tunnel = nat.dial(peer.nodeId);
    if (tunnel === undefined) return tlsChannel(peer.addr, security);
    const channel = tlsChannel(`unix:${tunnel.socket}`, security);
    const close = (): void => {
      channel.close();
      tunnel.close();
    };
    return { client: channel.client, peer: `${peer.addr} through the tunnel`, close, tunnel };
  };
  const leaveImages = peers.join(
    (peer) => {
      const channel = dial(peer, BULK);
      return { client: createClient(BlobsService, channel), close: () => channel.close() };
    },
    (nodeId, ms) => nat.ping(nodeId, ms),
  );
  const leaveJobs = volumeJobs.join(identity.info.nodeId, (peer) => {
    const channel = dial(peer, PIPE);
    const { tunnel } = channel;
    const address = tunnel?.to ?? splitHostPort(peer.addr, { flag: "address" });
    const to = tunnel === undefined ? address : { path: tunnel.socket };
    leases.noteAddress(peer.nodeId, address);
    const client = withPipeSocket(createClient(VOLUME_PIPE, channel), { ...peer, to, identity: identity.tls, clock });
    return { client, close: () => channel.close() };
  });
  const leave = (): Promise<void> => {
    leaveImages();
    return leaveJobs();
  };
  if (port === 0) return leave;
  const credentials = serverCredentials(() => identity.tls);
  const callers = new TlsCallers(() => identity.tls.caPem);
  const server = new RpcServer({
    logger: logger.child("images"),
    callerOf: callers.callerOf,
    pingTimeoutMs: PING_TIMEOUT_MS,
  });
  server.add(BULK_BLOBS, peers.handlers, { read: ["worker", "manager"] });
  const proven = (peer: string): void => server.proven(peer);
  const sockets = new PipeSockets({ identity: () => identity.tls, proven, clock, random });
  server.add(VOLUME_PIPE, sockets.wrap(volumeJobs.handlers), { pipe: ["worker", "manager"] });
  const forget = identity.onChange(() => {
    credentials.reload();
    callers.closeUntrusted();
  });
  const routeIn =
    (tunnel?: string): RouteConnection =>
    (socket, serve) =>
      leases.route(socket, () => sockets.route(socket, serve), tunnel);
  const leaveTunnel = nat.serve((fd, tunnel) => server.listenTlsOn(fd, credentials, routeIn(tunnel)));
  const { host } = splitHostPort(listenAddr, { flag: "--listen-addr" });
  // Firewalls that follow the manual allow no port after that of hosts with dockerd.
  const ports = flags.isImagePortSet || port === DEFAULTS.imagePortBesideDocker ? [port] : [port, port + 1];
  let problem = "";
  const listen = async (): Promise<boolean> => {
    const gate = await listenOnFirst(ports, (each) =>
      server.listenTls(joinHostPort({ host, port: each }), credentials, routeIn()),
    );
    if (gate.port === 0 && gate.problem === problem) return false;
    ({ problem } = gate);
    peers.tracker.gate = gate;
    if (gate.port === 0) logger.warn("cannot serve images to other nodes", { problem });
    else if (gate.port !== port) {
      logger.warn("the image port is in use; allow the next one between nodes", { taken: port, port: gate.port });
      await releaseDefaultImagePort(flags.stateDir);
    }
    return gate.port !== 0;
  };
  const retries = new Group(new AbortController().signal);
  if (!(await listen()))
    retries.spawn(async (signal) => {
      do await clock.sleep(RETRY_MS, signal);
      while (!(await listen()));
    });
  const retried = retries
    .join()
    .catch((error: unknown) => logger.error("stopped retrying the image port", { error: errorText(error) }));
  return async () => {
    retries.stop();
    await retried;
    await leave();
    leaveTunnel();
    forget();
    peers.tracker.gate = { port: 0, problem: "" };
    await server.close(CLOSE_GRACE_MS);
  };
}

/** Returns the first port that works, or port 0 and the reason why the first one did not. */
async function listenOnFirst(
  ports: readonly number[],
  listen: (port: number) => Promise<unknown>,
): Promise<{ readonly port: number; readonly problem: string }> {
  let problem = "";
  for (const port of ports) {
    try {
      await listen(port);
      return { port, problem: "" };
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      problem ||= `it cannot listen on port ${port}/tcp (${errorText(error.cause ?? error)}); free the port, or choose another --image-port`;
    }
  }
  return { port: 0, problem };
}
