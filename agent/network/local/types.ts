// The types that describe a container's networks to the engine and the API.

import type { PublishedPort } from "../../../proto/gen/containers.ts";

export interface NamedNetwork {
  readonly id: string;
  readonly name: string;
  /** "bridge", "overlay", "macvlan", "host", "null" */
  readonly driver: string;
}

/** A running container's endpoint on a network. Fields that do not apply are empty. */
export interface Endpoint {
  readonly id: string;
  readonly networkId: string;
  readonly networkName: string;
  /** In CIDR notation. */
  readonly address: string;
  readonly addressV6: string;
  readonly gateway: string;
  readonly gatewayV6: string;
  readonly mac: string;
  /** The names that other containers on the network can resolve it by. */
  readonly dnsNames: readonly string[];
}

export interface Connections {
  readonly endpoints: readonly Endpoint[];
  /**
   * The port number and `hostIp` are always set. A port on all addresses appears as "0.0.0.0", and also as "::" with
   * IPv6.
   */
  readonly ports: readonly PublishedPort[];
}
