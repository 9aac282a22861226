// Relays TCP and UDP clients on [::1]. The kernel drops replies to ::1 that arrive on another interface, so the daemon
// listens there itself and forwards to the published port on 127.0.0.1, where the DNAT rules apply.

import { type RemoteInfo, type Socket as UdpSocket, createSocket } from "node:dgram";
import { type Server, type Socket, connect, createServer } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";
import { errnoOf } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { type PortConfig, PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import { type MeshPort, portKey } from "../mesh/plan.ts";

const HERE = "::1";
const PUBLISHED = "127.0.0.1";
/** Concurrent connections per port. Further ones wait in the kernel's queue or are refused. */
const CLIENTS_MAX = 1_000;
/** Concurrent UDP clients per port. The one that has been idle longest is evicted. */
const UDP_CLIENTS_MAX = 250;
/** Matches the conntrack timeout for UDP streams. */
const UDP_IDLE_MS = 120_000;

/** A published port. */
export type RelayedPort = Pick<MeshPort, "protocol" | "port">;

export interface RelayEnds {
  /** The IPv6 address to listen on. */
  readonly here: string;
  readonly port: number;
  /** Returns the IPv4 address to forward to, or undefined if there is none right now. */
  readonly there: () => string | undefined;
  readonly targetPort: number;
}

export interface Listener {
  close(): Promise<void>;
}

export interface LoopbackRelayOptions {
  readonly clock: Clock;
  readonly logger: Logger;
}

export class LoopbackRelay {
  readonly #options: LoopbackRelayOptions;
  readonly #listeners: Map<string, Listener> = new Map();
  /** Ports whose listen failure was already logged. */
  readonly #logged: Set<string> = new Set();
  #wanted: ReadonlyMap<string, RelayedPort> = new Map();
  #following: Promise<void> = Promise.resolve();

  constructor(options: LoopbackRelayOptions) {
    this.#options = options;
  }

  /**
   * Listens on exactly the ports of the latest call. A port that is in use is logged once and retried on the next call.
   */
  async serve(ports: readonly RelayedPort[]): Promise<void> {
    this.#wanted = new Map(ports.filter(({ protocol }) => protocol !== "sctp").map((port) => [portKey(port), port]));
    this.#following = this.#following.catch(() => undefined).then(() => this.#follow());
    await this.#following;
  }

  async close(): Promise<void> {
    await this.serve([]);
  }

  async #follow(): Promise<void> {
    const wanted = this.#wanted;
    for (const [key, listener] of this.#listeners) {
      if (wanted.has(key)) continue;
      this.#listeners.delete(key);
      await listener.close();
    }
    for (const key of this.#logged) if (!wanted.has(key)) this.#logged.delete(key);
    for (const [key, port] of wanted) if (!this.#listeners.has(key)) await this.#open(key, port);
  }

  async #open(key: string, { protocol, port }: RelayedPort): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      const ends = { here: HERE, port, there: () => PUBLISHED, targetPort: port };
      const listener = await (protocol === "udp" ? relayUdp(ends, clock) : relayTcp(ends));
      this.#listeners.set(key, listener);
      this.#logged.delete(key);
    } catch (error) {
      const code = errnoOf(error) ?? "unknown";
      if (this.#logged.has(key)) return;
      this.#logged.add(key);
      // A host without IPv6 has no clients on ::1 either.
      if (code === "EADDRNOTAVAIL" || code === "EAFNOSUPPORT") return;
      logger.warn("failed to relay a published port on [::1]; clients there will not reach the container", {
        port: `${port}/${protocol}`,
        reason: code === "EADDRINUSE" ? "address already in use" : code,
      });
    }
  }
}

/** Relays a TCP or UDP port on an IPv6 address of the host to the container's IPv4 address. */
export function relayPort(port: PortConfig, there: RelayEnds["there"], clock: Clock): Promise<Listener> {
  const ends = { here: port.hostIp ?? HERE, port: port.publishedPort, there, targetPort: port.targetPort };
  return port.protocol === PortConfig_Protocol.UDP ? relayUdp(ends, clock) : relayTcp(ends);
}

export function relayTcp({ here, port, targetPort, there }: RelayEnds): Promise<Listener> {
  const clients = new Set<Socket>();
  const server: Server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const host = there();
    if (host === undefined) {
      client.resetAndDestroy();
      return;
    }
    const task = connect({ port: targetPort, host, allowHalfOpen: true, noDelay: true });
    for (const [socket, other] of [
      [client, task],
      [task, client],
    ] as const) {
      clients.add(socket);
      // Propagate a reset to the other side.
      socket.on("error", () => other.resetAndDestroy());
      socket.on("close", () => {
        clients.delete(socket);
        if (!other.destroyed && !other.writableFinished) other.end();
      });
    }
    client.pipe(task);
    task.pipe(client);
  });
  server.maxConnections = CLIENTS_MAX;
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ port, host: here, ipv6Only: true, exclusive: true }, () => {
      server.off("error", reject);
      server.on("error", () => undefined);
      server.unref();
      resolve({
        close: () =>
          new Promise((closed) => {
            server.close(() => closed());
            for (const socket of clients) socket.destroy();
          }),
      });
    });
  });
}

interface UdpClient {
  readonly socket: UdpSocket;
  forget: () => void;
}

export function relayUdp({ here: address, port, targetPort, there }: RelayEnds, clock: Clock): Promise<Listener> {
  /** Keyed by client address and port, least recently active first. */
  const clients = new Map<string, UdpClient>();
  const here = createSocket({ type: "udp6", ipv6Only: true });
  const drop = (from: string): void => {
    const client = clients.get(from);
    clients.delete(from);
    client?.forget();
    client?.socket.close();
  };
  const clientOf = (peer: RemoteInfo): UdpClient => {
    const from = `${peer.address} ${peer.port}`;
    const known = clients.get(from);
    if (known !== undefined) {
      known.forget();
      clients.delete(from);
    }
    const client = known ?? { socket: taskSocket(from, peer), forget: () => undefined };
    client.forget = clock.after(UDP_IDLE_MS, () => drop(from));
    clients.set(from, client);
    const [oldest] = clients.keys();
    if (clients.size > UDP_CLIENTS_MAX && oldest !== undefined) drop(oldest);
    return client;
  };
  const taskSocket = (from: string, peer: RemoteInfo): UdpSocket => {
    const socket = createSocket("udp4").unref();
    socket.on("message", (data) => here.send(data, peer.port, peer.address));
    socket.on("error", () => drop(from));
    return socket;
  };
  here.on("message", (data, peer) => {
    const host = there();
    if (host !== undefined) clientOf(peer).socket.send(data, targetPort, host);
  });
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => void here.close(() => reject(error));
    here.once("error", fail);
    here.bind({ port, address, exclusive: true }, () => {
      here.off("error", fail);
      here.on("error", () => undefined);
      here.unref();
      resolve({
        close: () =>
          new Promise((closed) => {
            for (const from of [...clients.keys()]) drop(from);
            here.close(() => closed());
          }),
      });
    });
  });
}
