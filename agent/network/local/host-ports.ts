// Chooses and holds the host ports that standalone containers publish. On IPv6 a relay holds the port and serves the
// clients that DNAT cannot: those on ::1, and those of an IPv4-only container.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errnoOf, errorText, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { joinHostPort, parseAddress } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { PublishedPort } from "../../../proto/gen/containers.ts";
import { PortConfig, PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import type { ReservedPort } from "../../../proto/model/network/reserved-ports.ts";
import { protocolName } from "../../../proto/model/network/port.ts";
import { relayPort } from "../bridge/loopback-relay.ts";
import { DYNAMIC_PORTS, type PortClaims } from "../bridge/port-claims.ts";
import { canonical } from "./ipam.ts";

/** A published port with its port number and address set. */
export type BoundPort = PublishedPort & { readonly port: PortConfig };

export interface HostPortsOptions {
  readonly claims: PortClaims;
  /** Returns the ports reserved for the cluster while this host is in one. */
  readonly ownPorts: () => readonly ReservedPort[];
  /** Returns the IPv4 address that a container's ports currently forward to. */
  readonly addressOf: (containerId: string) => string | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

const PORT_MAX = 65_535;

export class HostPorts {
  readonly #options: HostPortsOptions;
  /** The functions that release each container's ports. */
  readonly #held = new Map<string, (() => Promise<void>)[]>();
  #turn = 0;

  constructor(options: HostPortsOptions) {
    this.#options = options;
  }

  /** Holds the ports until `release`, which must also be called if this fails. */
  async take(containerId: string, ports: readonly PublishedPort[]): Promise<readonly BoundPort[]> {
    const bound: BoundPort[] = [];
    // Bind fixed ports first, so that a dynamic port cannot take one of them.
    const isOpen = ({ lastPort = 0, port }: PublishedPort): number => Number(lastPort > 0 || port?.publishedPort === 0);
    for (const requested of ports.toSorted((a, b) => isOpen(a) - isOpen(b))) {
      const first = await this.#choose(containerId, requested);
      bound.push(first);
      const onV6 = { ...first, hostIp: "::" };
      // If IPv6 is unavailable or the port is in use there, publish on IPv4 only.
      if (requested.hostIp === "" && (await this.#hold(containerId, onV6)) === undefined) bound.push(onV6);
    }
    return bound;
  }

  /** Reclaims the ports of a container that is already running. */
  async keep(containerId: string, ports: readonly BoundPort[]): Promise<void> {
    for (const port of ports) {
      const failure = await this.#hold(containerId, port);
      if (failure !== undefined)
        this.#options.logger.warn("failed to rebind a published port", { reason: failure.message });
    }
  }

  async release(containerId: string): Promise<void> {
    const held = this.#held.get(containerId) ?? [];
    this.#held.delete(containerId);
    await Promise.all(held.map((release) => release()));
  }

  async #choose(containerId: string, requested: PublishedPort): Promise<BoundPort> {
    const { lastPort = 0, port = PortConfig.create() } = requested;
    if (requested.hostIp !== "" && parseAddress(requested.hostIp) === undefined)
      throw invalid(`invalid host IP address for a published port: ${requested.hostIp}`);
    if (port.targetPort === 0 || Math.max(port.targetPort, port.publishedPort, lastPort) > PORT_MAX)
      throw invalid(`invalid port specification: ports must be from 1 to ${PORT_MAX}`);
    const hostIp = canonical(requested.hostIp || "0.0.0.0");
    const isAny = port.publishedPort === 0;
    const { first, last } = isAny
      ? DYNAMIC_PORTS
      : { first: port.publishedPort, last: Math.max(lastPort, port.publishedPort) };
    for (let tried = 0; ; tried += 1) {
      const publishedPort = first + ((isAny ? this.#turn++ : tried) % (last - first + 1));
      const bound = { ...PublishedPort.create({ hostIp }), port: { ...port, publishedPort } };
      const failure = this.#clusterNeeds(bound) ?? (await this.#hold(containerId, bound));
      if (failure === undefined) return bound;
      if (failure.code !== "AlreadyExists" || first + tried === last) throw failure;
    }
  }

  #clusterNeeds(bound: BoundPort): SwarmError | undefined {
    const { protocol, publishedPort } = bound.port;
    const own = this.#options
      .ownPorts()
      .find((each) => each.port === publishedPort && each.protocol === protocolName(protocol));
    return own && new SwarmError("AlreadyExists", `${bindFailed(bound)}: port is reserved for the cluster: ${own.use}`);
  }

  /** Returns the error on failure. AlreadyExists means that another port may work. */
  async #hold(containerId: string, bound: BoundPort): Promise<SwarmError | undefined> {
    const owner = this.#options.claims.ownerOf({ ...bound.port, hostIp: bound.hostIp });
    const allocated = (to: string): SwarmError =>
      new SwarmError("AlreadyExists", `${bindFailed(bound)}: port is already allocated (${to})`);
    if (owner !== undefined) return allocated(`used by container ${owner.slice(0, 12)}`);
    try {
      const release = await this.#open(containerId, bound);
      const held = this.#held.get(containerId) ?? [];
      held.push(release);
      this.#held.set(containerId, held);
      return undefined;
    } catch (error) {
      const cause = isSwarmError(error) ? (error.cause ?? error) : error;
      const errno = errnoOf(cause);
      if (errno === "EADDRINUSE") return allocated("address already in use by a process, service or container");
      const why = errno === "EADDRNOTAVAIL" ? "this host has no such address" : errorText(cause);
      return new SwarmError("FailedPrecondition", `${bindFailed(bound)}: ${why}`, { cause });
    }
  }

  async #open(containerId: string, { hostIp, port }: BoundPort): Promise<() => Promise<void>> {
    const { addressOf, claims, clock } = this.#options;
    if (!hostIp.includes(":")) {
      await claims.take({ ...port, hostIp }, containerId);
      return () => claims.release({ ...port, hostIp }, containerId);
    }
    if (port.protocol === PortConfig_Protocol.SCTP) throw invalid("SCTP ports can only be published on IPv4");
    const relay = await relayPort({ ...port, hostIp }, () => addressOf(containerId), clock);
    return () => relay.close();
  }
}

function bindFailed({ hostIp, port }: BoundPort): string {
  return `Bind for ${joinHostPort({ host: hostIp, port: port.publishedPort })} failed`;
}
