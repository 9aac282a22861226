// The interface that the engine and the API use for the networks of standalone containers. It needs no cluster.

import type { NetworkPlace, PublishedPort } from "../../../proto/gen/containers.ts";
import type { NetworkAttachRequest, NetworkRequest, Reservation } from "../request.ts";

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

/**
 * The network operations that the engine calls. A container is attached to exactly the `places` in its request.
 * Networks are referenced by ID or by name, and a name also finds a network that was recreated. In mode
 * "container:<id>", that container must already be attached.
 */
export interface EngineNetworks {
  /**
   * Accepts an ID, name or ID prefix, and "default" for "bridge". Throws NotFound, or PermissionDenied if the network
   * is not attachable.
   */
  resolve(ref: string, signal: AbortSignal): Promise<NamedNetwork>;
  /**
   * Returns the attachments with their network IDs. Throws like `resolve`, and InvalidArgument for invalid settings.
   */
  check(attachments: readonly NetworkPlace[], signal: AbortSignal): Promise<readonly NetworkPlace[]>;
  /** Returns undefined if this host does not currently know the network. */
  nameOf(networkId: string): string | undefined;
  driverOf(networkId: string): string | undefined;
  reserve(
    request: { readonly containerId: string; readonly network: NetworkRequest },
    signal: AbortSignal,
  ): Promise<Reservation>;
  attach(request: NetworkAttachRequest, signal: AbortSignal): Promise<void>;
  /** Adopts a container that a previous daemon attached. */
  resume(request: NetworkAttachRequest, signal: AbortSignal): Promise<void>;
  /** Changes a running container's attachments or name. Rolls back on failure. */
  change(request: NetworkAttachRequest, signal: AbortSignal): Promise<Reservation>;
  withdraw(containerId: string, signal: AbortSignal): Promise<void>;
  detach(containerId: string, signal: AbortSignal): Promise<void>;
  /** Releases the resources of all other standalone containers. Tasks are not affected. */
  reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
  /** Also works for task containers. Empty if the container is not running. */
  connectionsOf(containerId: string): Connections;
}
