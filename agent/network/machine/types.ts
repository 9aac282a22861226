// The networks of containers that people make on this machine, as the engine and the API see them. They need no cluster.

import type { NetworkPlace, PublishedPort } from "../../../proto/gen/containers.ts";
import type { ContainerWires, NetworkRequest, Reservation } from "../request.ts";

export interface NamedNetwork {
  readonly id: string;
  readonly name: string;
  /** "bridge", "overlay", "macvlan", "host", "null" */
  readonly driver: string;
}

/** A running container's place on a network. What it has not got is empty. */
export interface Endpoint {
  readonly id: string;
  readonly networkId: string;
  readonly networkName: string;
  /** CIDR form. */
  readonly address: string;
  readonly addressV6: string;
  readonly gateway: string;
  readonly gatewayV6: string;
  readonly mac: string;
  /** What others there find it by. */
  readonly dnsNames: readonly string[];
}

export interface Connections {
  readonly endpoints: readonly Endpoint[];
  /** Every port is set, and so is `hostIp`: one that answers everywhere is there as "0.0.0.0", and as "::" with IPv6. */
  readonly ports: readonly PublishedPort[];
}

/**
 * What the engine asks. A container is on the `places` of its request and nowhere else. Networks are named there by id, or by name: then a
 * network that was removed and made again is found. For the mode "container:<id>" that container must be attached.
 */
export interface EngineNetworks {
  /** By id, name or the beginning of an id; "default" is "bridge". Throws NotFound, and PermissionDenied for one that is not attachable. */
  resolve(ref: string, signal: AbortSignal): Promise<NamedNetwork>;
  /** The same places, each with its network's id. Throws as `resolve`, and InvalidArgument for what a container cannot have there. */
  check(places: readonly NetworkPlace[], signal: AbortSignal): Promise<readonly NetworkPlace[]>;
  /** Undefined: this machine knows no such network now. */
  nameOf(networkId: string): string | undefined;
  driverOf(networkId: string): string | undefined;
  reserve(
    request: { readonly containerId: string; readonly network: NetworkRequest },
    signal: AbortSignal,
  ): Promise<Reservation>;
  attach(wires: ContainerWires, signal: AbortSignal): Promise<void>;
  /** For a container that an earlier daemon attached. */
  resume(wires: ContainerWires, signal: AbortSignal): Promise<void>;
  /** Brings a running container to other places or another name; when that fails it has what it had. */
  change(wires: ContainerWires, signal: AbortSignal): Promise<Reservation>;
  withdraw(containerId: string, signal: AbortSignal): Promise<void>;
  detach(containerId: string, signal: AbortSignal): Promise<void>;
  /** Gives back what belongs to none of these. Tasks are not touched. */
  reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
  /** Of a task's container too. Empty for one that does not run. */
  connectionsOf(containerId: string): Connections;
}
