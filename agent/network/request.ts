// The types through which the engine requests networking for a container and receives the result, independent of the
// implementation.

import type { NetworkPlace, PublishedPort } from "../../proto/gen/containers.ts";
import type { NetworkAttachment } from "../../proto/gen/objects.ts";
import type { PortConfig } from "../../proto/gen/specs.ts";
import type { MetadataAccess } from "../../proto/model/network/metadata.ts";
import type { AttachedNetwork } from "./component.ts";

export interface NetworkRequest {
  /** Empty if the container is not a task. */
  readonly taskId: string;
  /** Cluster networks, with the addresses that the managers assigned. */
  readonly networks: readonly NetworkAttachment[];
  /** Ports in host mode are published on this node. */
  readonly ports: readonly PortConfig[];
  /** Upstream DNS servers. If empty, the host's are used. */
  readonly dnsServers: readonly string[];
  /** Whether routers connect to it. */
  readonly isRouted?: boolean;
  /** Whether its spec has `discovery`. */
  readonly hasDiscovery?: boolean;
  /** A sidecar gets no interface, not even on the default bridge. */
  readonly isSidecar?: boolean;
  /** Its access to metadata services. Defaults to "blocked". */
  readonly metadata?: MetadataAccess;
  /** It may send with any source address. */
  readonly managesNetwork?: boolean;
  /** Set for a standalone container, absent for a task. */
  readonly standalone?: StandaloneNetworkRequest;
}

export interface StandaloneNetworkRequest {
  /** As `ContainerConfig.network_mode`. */
  readonly mode: string;
  readonly places: readonly NetworkPlace[];
  readonly ports: readonly PublishedPort[];
  /** Its DNS name on its networks, in addition to its aliases. */
  readonly name: string;
  readonly hostname: string;
}

export interface Reservation {
  /** The network namespace: its own, the host's, its own with only loopback, or another container's. */
  readonly namespace: "own" | "host" | "none" | { readonly pid: number };
  /** In CIDR notation. */
  readonly addresses: readonly string[];
  /** The addresses for its hostname in /etc/hosts. Defaults to all of them. */
  readonly namedAddresses?: readonly string[];
  /** Every host port number is set. */
  readonly ports: readonly PortConfig[];
  /** Whether it uses the embedded DNS server. */
  readonly hasNames: boolean;
}

/** The network state of a running task's container. */
export interface TaskNetworkState extends Reservation {
  readonly namespace: "own" | "host" | "none";
  readonly pid: number;
  /** The default bridge's gateway, or empty if the container is not on that bridge. */
  readonly gateway: string;
  readonly attachments: readonly AttachedNetwork[];
}

export interface NetworkAttachRequest {
  readonly containerId: string;
  /** A process in its network namespace. */
  readonly pid: number;
  readonly network: NetworkRequest;
}
