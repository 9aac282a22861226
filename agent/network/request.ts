// What a container asks of the networks of its node, and what it is given. The engine asks, without knowing what wires it.

import type { NetworkPlace, PublishedPort } from "../../proto/gen/containers.ts";
import type { NetworkAttachment } from "../../proto/gen/objects.ts";
import type { PortConfig } from "../../proto/gen/specs.ts";
import type { WiredNetwork } from "./part.ts";

export interface NetworkRequest {
  /** What managers know it by; empty: they do not know it. */
  readonly taskId: string;
  /** Of the cluster, with the addresses that managers gave. */
  readonly networks: readonly NetworkAttachment[];
  /** Those in mode host are this node's. */
  readonly ports: readonly PortConfig[];
  /** Servers to ask for names that no network has; empty: this machine's. */
  readonly dnsServers: readonly string[];
  /** Of a container that somebody made on this machine; absent: of a task. */
  readonly machine?: MachineRequest;
}

export interface MachineRequest {
  /** As `ContainerConfig.network_mode`. */
  readonly mode: string;
  readonly places: readonly NetworkPlace[];
  readonly ports: readonly PublishedPort[];
  /** What others on its networks know it by, beside its aliases. */
  readonly name: string;
  readonly hostname: string;
}

export interface Reservation {
  /** Whose network namespace it has: its own, this machine's, its own with nothing but a loopback, or that of another container. */
  readonly namespace: "own" | "host" | "none" | { readonly pid: number };
  /** CIDR form. */
  readonly addresses: readonly string[];
  /** Those that its host name stands for in /etc/hosts; absent: all of them. */
  readonly namedAddresses?: readonly string[];
  /** As published: every host port set. */
  readonly ports: readonly PortConfig[];
  /** Its networks have names, which a DNS server of its own knows. */
  readonly hasNames: boolean;
}

/** What the container of a task has while it runs. */
export interface TaskWires extends Reservation {
  readonly namespace: "own" | "host" | "none";
  readonly pid: number;
  /** Of the bridge; empty: it is not on it. */
  readonly gateway: string;
  readonly attachments: readonly WiredNetwork[];
}

export interface ContainerWires {
  readonly containerId: string;
  /** A process in its network namespace. */
  readonly pid: number;
  readonly network: NetworkRequest;
}
