// The ports of this machine that people's containers publish: chosen, and held so that nobody else gets them. On IPv6 a relay holds them,
// which serves the clients that no rule can: those on ::1, and those of a container that has IPv4 alone.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { parseAddress } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { PublishedPort } from "../../../proto/gen/containers.ts";
import { PortConfig, PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import type { OwnPort } from "../../../proto/model/own-ports.ts";
import { protocolName } from "../../../proto/model/port.ts";
import { relayTcp, relayUdp } from "../bridge/loopback-relay.ts";
import { DYNAMIC_PORTS, type PortClaims } from "../bridge/port-claims.ts";
import { canonical } from "./addresses.ts";

/** Port and address are set. */
export type BoundPort = PublishedPort & { readonly port: PortConfig };

export interface HostPortsOptions {
  readonly claims: PortClaims;
  /** Those that the cluster needs, while this machine is in one. */
  readonly ownPorts: () => readonly OwnPort[];
  /** The IPv4 address that a container's ports lead to now. */
  readonly addressOf: (containerId: string) => string | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

const PORT_MAX = 65_535;

export function isEverywhere(hostIp: string): boolean {
  return hostIp === "0.0.0.0" || hostIp === "::";
}

export class HostPorts {
  readonly #options: HostPortsOptions;
  /** By container: what lets its ports go. */
  readonly #held = new Map<string, (() => Promise<void>)[]>();
  #turn = 0;

  constructor(options: HostPortsOptions) {
    this.#options = options;
  }

  /** Held until `release`, which is also to be called when this fails. */
  async take(containerId: string, ports: readonly PublishedPort[]): Promise<readonly BoundPort[]> {
    const bound: BoundPort[] = [];
    // What is left to us must not take what is asked for.
    const isOpen = ({ lastPort = 0, port }: PublishedPort): number => Number(lastPort > 0 || port?.publishedPort === 0);
    for (const asked of ports.toSorted((a, b) => isOpen(a) - isOpen(b))) {
      const first = await this.#choose(containerId, asked);
      bound.push(first);
      const onV6 = { ...first, hostIp: "::" };
      // Where there is no IPv6, or a program has the port there, IPv4 serves all the same.
      if (asked.hostIp === "" && (await this.#hold(containerId, onV6)) === undefined) bound.push(onV6);
    }
    return bound;
  }

  /** Those of a container that runs already. */
  async keep(containerId: string, ports: readonly BoundPort[]): Promise<void> {
    for (const port of ports) {
      const refusal = await this.#hold(containerId, port);
      if (refusal !== undefined)
        this.#options.logger.warn("a published port cannot be held again", { reason: refusal.message });
    }
  }

  async release(containerId: string): Promise<void> {
    const held = this.#held.get(containerId) ?? [];
    this.#held.delete(containerId);
    await Promise.all(held.map((letGo) => letGo()));
  }

  async #choose(containerId: string, asked: PublishedPort): Promise<BoundPort> {
    const { lastPort = 0, port = PortConfig.create() } = asked;
    if (asked.hostIp !== "" && parseAddress(asked.hostIp) === undefined)
      throw new SwarmError("InvalidArgument", `invalid IP address to publish a port on: ${asked.hostIp}`);
    if (port.targetPort === 0 || Math.max(port.targetPort, port.publishedPort, lastPort) > PORT_MAX)
      throw new SwarmError("InvalidArgument", `invalid port specification: a port is from 1 to ${PORT_MAX}`);
    const hostIp = canonical(asked.hostIp || "0.0.0.0");
    const isAny = port.publishedPort === 0;
    const { first, last } = isAny
      ? DYNAMIC_PORTS
      : { first: port.publishedPort, last: Math.max(lastPort, port.publishedPort) };
    for (let tried = 0; ; tried += 1) {
      const publishedPort = first + ((isAny ? this.#turn++ : tried) % (last - first + 1));
      const bound = { ...PublishedPort.create({ hostIp }), port: { ...port, publishedPort } };
      const refusal = this.#clusterNeeds(bound) ?? (await this.#hold(containerId, bound));
      if (refusal === undefined) return bound;
      if (refusal.code !== "AlreadyExists" || first + tried === last) throw refusal;
    }
  }

  #clusterNeeds(bound: BoundPort): SwarmError | undefined {
    const { protocol, publishedPort } = bound.port;
    const own = this.#options
      .ownPorts()
      .find((each) => each.port === publishedPort && each.protocol === protocolName(protocol));
    return own && new SwarmError("AlreadyExists", `${bindFailed(bound)}: the port is the cluster's own: ${own.use}`);
  }

  /** The answer: why not; AlreadyExists where another port may do. */
  async #hold(containerId: string, bound: BoundPort): Promise<SwarmError | undefined> {
    const owner = this.#options.claims.ownerOf({ ...bound.port, hostIp: bound.hostIp });
    const allocated = (to: string): SwarmError =>
      new SwarmError("AlreadyExists", `${bindFailed(bound)}: port is already allocated (${to})`);
    if (owner !== undefined) return allocated(`container ${owner.slice(0, 12)} has it`);
    try {
      const letGo = await this.#open(containerId, bound);
      const held = this.#held.get(containerId) ?? [];
      held.push(letGo);
      this.#held.set(containerId, held);
      return undefined;
    } catch (error) {
      const cause = isSwarmError(error) ? (error.cause ?? error) : error;
      const errno = isSwarmError(cause) ? cause.details["errno"] : (cause as NodeJS.ErrnoException).code;
      if (errno === "EADDRINUSE") return allocated("address already in use by a program, a service or a container");
      const why = errno === "EADDRNOTAVAIL" ? "this machine has no such address" : errorText(cause);
      return new SwarmError("FailedPrecondition", `${bindFailed(bound)}: ${why}`, { cause });
    }
  }

  async #open(containerId: string, { hostIp, port }: BoundPort): Promise<() => Promise<void>> {
    const { addressOf, claims, clock } = this.#options;
    if (!hostIp.includes(":")) {
      await claims.take({ ...port, hostIp }, containerId);
      return () => claims.release({ ...port, hostIp }, containerId);
    }
    if (port.protocol === PortConfig_Protocol.SCTP)
      throw new SwarmError("InvalidArgument", "SCTP is published on IPv4");
    const ends = {
      here: hostIp,
      port: port.publishedPort,
      there: () => addressOf(containerId),
      targetPort: port.targetPort,
    };
    const relay = await (port.protocol === PortConfig_Protocol.UDP ? relayUdp(ends, clock) : relayTcp(ends));
    return () => relay.close();
  }
}

function bindFailed({ hostIp, port }: BoundPort): string {
  return `Bind for ${hostIp.includes(":") ? `[${hostIp}]` : hostIp}:${port.publishedPort} failed`;
}
