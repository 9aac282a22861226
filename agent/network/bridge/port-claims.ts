// Tracks which container owns each published port on this node. A real socket holds the port while it is published, so
// another process gets "address in use" instead of binding and never receiving traffic. Packets never reach the socket,
// because nftables redirects them.

import { type Socket as UdpSocket, createSocket } from "node:dgram";
import { closeSync } from "node:fs";
import { type Server, createServer } from "node:net";
import type { NetworkWorker } from "../../../native/index.ts";
import {
  SwarmError,
  causedBy,
  errnoOf,
  exhausted,
  isSwarmError,
  preconditionError,
} from "../../../proto/base/errors.ts";
import { type PortConfig, PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import { PROTOCOL_NUMBER, printPort, addressPrefix } from "../../../proto/model/network/port.ts";
import type { Listener } from "./loopback-relay.ts";
import { NO_SCTP, supportsSctpNat } from "./sctp.ts";

const EVERYWHERE = "0.0.0.0";
/** The range for dynamically assigned ports. */
export const DYNAMIC_PORTS = { first: 32_768, last: 60_999 } as const;

interface PortClaimsOptions {
  readonly worker: NetworkWorker;
  /** Holds a port on an IPv6 address, and serves the clients that DNAT cannot, such as those on ::1. */
  readonly relay?: (port: PortConfig, owner: string) => Promise<Listener>;
  /** A shared port is claimed without a socket, so that Docker can bind it. */
  readonly isShared?: (port: PortConfig) => boolean;
}

interface Holder {
  close(closed: () => void): void;
}

interface Claim {
  readonly owner: string;
  /**
   * Undefined while the socket is being opened, if another process has the port, or if the kernel has no sockets for
   * the protocol.
   */
  socket: Holder | undefined;
}

export class PortClaims {
  readonly #options: PortClaimsOptions;
  readonly #claims: Map<string, Claim> = new Map();
  #nextPort: number = DYNAMIC_PORTS.first;

  constructor(options: PortClaimsOptions) {
    this.#options = options;
  }

  ownerOf(port: PortConfig): string | undefined {
    return this.#claims.get(nameOf(port))?.owner;
  }

  isTaken(port: PortConfig): boolean {
    return this.#claims.has(nameOf(port));
  }

  /**
   * Claims the port, or a free one for port 0, and returns it. Throws like `hold`, and also ResourceExhausted if no
   * port is free and FailedPrecondition if the kernel cannot DNAT the protocol.
   */
  async take(port: PortConfig, owner: string): Promise<PortConfig> {
    if (port.protocol === PortConfig_Protocol.SCTP && !supportsSctpNat()) throw preconditionError(NO_SCTP);
    if (port.publishedPort !== 0) {
      await this.hold(port, owner);
      return port;
    }
    const count = DYNAMIC_PORTS.last - DYNAMIC_PORTS.first + 1;
    for (let tries = 0; tries < count; tries += 1) {
      const chosen = { ...port, publishedPort: this.#nextPort };
      this.#nextPort = this.#nextPort === DYNAMIC_PORTS.last ? DYNAMIC_PORTS.first : this.#nextPort + 1;
      if (this.isTaken(chosen)) continue;
      try {
        await this.hold(chosen, owner);
        return chosen;
      } catch (error) {
        if (!isSwarmError(error, "FailedPrecondition") || errnoOf(error.cause) === "EADDRNOTAVAIL") throw error;
      }
    }
    throw exhausted(`no free port in the range ${DYNAMIC_PORTS.first}-${DYNAMIC_PORTS.last} on this node`);
  }

  /** Claims the port. Throws FailedPrecondition if a container (named in the error) or another process has it. */
  async hold(port: PortConfig, owner: string): Promise<void> {
    const name = nameOf(port);
    const other = this.#claims.get(name);
    if (other !== undefined) {
      throw preconditionError(
        `port ${name} is already in use on this node by container ${other.owner.slice(0, 12)}; publish another port or stop that container`,
      );
    }
    // Recorded before the first await, so that two containers never get the same port.
    const claim: Claim = { owner, socket: undefined };
    this.#claims.set(name, claim);
    try {
      claim.socket = await this.#open(port, owner);
    } catch (error) {
      this.#claims.delete(name);
      const errno = errnoOf(error);
      if (errno !== "EADDRINUSE") {
        throw causedBy(error, "FailedPrecondition", `port ${name} cannot be published`);
      }
      throw new SwarmError(
        "FailedPrecondition",
        `port ${name} is already in use on this node by a process outside of tsswarm; stop it or publish another port`,
        { cause: error },
      );
    }
  }

  /** Claims the port for a running container, even if it cannot be bound. Returns the reason if binding failed. */
  async keep(port: PortConfig, owner: string): Promise<string | undefined> {
    try {
      await this.hold(port, owner);
      return undefined;
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      if (!this.isTaken(port)) this.#claims.set(nameOf(port), { owner, socket: undefined });
      return error.message;
    }
  }

  /** Does nothing unless `owner` owns the port. */
  async release(port: PortConfig, owner: string): Promise<void> {
    const claim = this.#claims.get(nameOf(port));
    if (claim?.owner !== owner) return;
    this.#claims.delete(nameOf(port));
    await closed(claim);
  }

  async releaseAll(): Promise<void> {
    const claims = [...this.#claims.values()];
    this.#claims.clear();
    await Promise.all(claims.map(closed));
  }

  async #open(port: PortConfig, owner: string): Promise<Holder | undefined> {
    if (this.#options.isShared?.(port) === true) return undefined;
    const relay = port.hostIp?.includes(":") === true ? await this.#options.relay?.(port, owner) : undefined;
    if (relay !== undefined) return { close: (done) => void relay.close().then(done) };
    switch (port.protocol) {
      case PortConfig_Protocol.TCP:
        return holdTcp(port);
      case PortConfig_Protocol.UDP:
        return holdUdp(port);
      case PortConfig_Protocol.SCTP: {
        const fd = await this.#options.worker.holdPort({ protocol: PROTOCOL_NUMBER.sctp, port: port.publishedPort });
        if (fd === undefined) return undefined;
        return {
          close: (done) => {
            closeSync(fd);
            done();
          },
        };
      }
    }
  }
}

function nameOf({ hostIp = EVERYWHERE, ...port }: PortConfig): string {
  return hostIp === EVERYWHERE ? printPort(port) : addressPrefix({ hostIp }) + printPort(port);
}

async function closed({ socket }: Claim): Promise<void> {
  if (socket !== undefined) await new Promise<void>((resolve) => socket.close(() => resolve()));
}

function holdTcp(port: PortConfig): Promise<Server> {
  return new Promise((resolve, reject) => {
    // A client only gets here if the DNAT rule is missing. A reset is better than leaving it waiting.
    const server = createServer((client) => client.resetAndDestroy());
    server.on("error", reject);
    server.listen({ port: port.publishedPort, host: port.hostIp ?? EVERYWHERE, exclusive: true }, () =>
      resolve(server),
    );
    server.unref();
  });
}

function holdUdp(port: PortConfig): Promise<UdpSocket> {
  return new Promise((resolve, reject) => {
    const socket = createSocket("udp4");
    socket.once("error", (error) => socket.close(() => reject(error)));
    socket.bind({ port: port.publishedPort, address: port.hostIp ?? EVERYWHERE, exclusive: true }, () =>
      resolve(socket),
    );
    socket.unref();
  });
}
