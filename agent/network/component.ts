// The interface of a node's network components (overlays, virtual IPs, DNS, the routing mesh and others). Each attaches
// containers to one feature and applies the network table to the kernel. They are called in sequence and do not know
// each other.

import { existsSync } from "node:fs";
import type { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../../proto/gen/networks.ts";
import type { Names } from "./dns/answer.ts";

/** The leader's complete description of the networks that this node participates in. */
export interface NetworkTable {
  readonly networks: ReadonlyMap<string, NetworkEntry>;
  readonly nodes: ReadonlyMap<string, NodeEntry>;
  readonly services: ReadonlyMap<string, ServiceEntry>;
  /** Keyed by task ID. */
  readonly endpoints: ReadonlyMap<string, EndpointEntry>;
  /** Set until a leader's table replaces the one from disk, which may lack running tasks. Their interfaces must stay. */
  readonly isFromDisk?: boolean;
}

/** IDs of the entries that changed since the last table. An ID that is missing from the table was removed. */
export type TableChanges = { readonly [Kind in Exclude<keyof NetworkTable, "isFromDisk">]: ReadonlySet<string> };

/** A local container's network namespace and attachments. */
export interface NetworkSandbox {
  readonly containerId: string;
  readonly taskId: string;
  /** A process in its network namespace. */
  readonly pid: number;
  readonly attachments: readonly AttachedNetwork[];
  /** Upstream DNS servers. If empty, the host's are used. */
  readonly dnsServers: readonly string[];
  /** Set for a standalone container, whose DNS server is run by the local networks. */
  readonly isStandalone?: true;
  /** Set if the traffic that it forwards must reach its networks' services too. */
  readonly isForwarder?: true;
  /** Set if its programs expect the default route on eth0, although another interface leads outside. */
  readonly listsRouteOnEth0?: true;
}

export interface AttachedNetwork {
  readonly network: NetworkEntry;
  /** In CIDR notation, IPv4 first. */
  readonly addresses: readonly string[];
  /** The name of the container's interface. If absent, the component chooses one. */
  readonly interfaceName?: string;
}

/** The names that one container can resolve. */
export interface Resolver extends Names {
  readonly containerId: string;
  /** A label for messages, such as "task x". */
  readonly title: string;
  readonly pid: number;
  /** If empty, the host's are used. */
  readonly dnsServers: readonly string[];
  /** The container has no external access. */
  readonly isEnclosed: boolean;
  /** Set if all of its names come from the cluster's network table. */
  readonly sandbox?: NetworkSandbox;
  /** Whether some of its names are still unknown, because the daemon is starting. */
  readonly isLoading?: () => boolean;
  /** Like `find`, but only for the names of services and their tasks. */
  readonly findService?: Names["find"];
  /**
   * Resolves once the container's load-balancing rules for these virtual IPs are installed. Returns the other addresses
   * from which those services are connected to it.
   */
  lead(addresses: readonly string[]): Promise<readonly string[]>;
}

/** The local end of the tunnel between nodes, from which probes can be sent. */
export interface Tunnel {
  /** Where its network namespace is pinned. */
  readonly path: string;
  readonly device: string;
  /** This node's address inside the tunnel. */
  readonly address: string;
  /** In bytes. */
  readonly mtu: number;
}

/** Whether the container's process has exited, in which case its namespace needs no repair. */
export function hasProcessExited(pid: number): boolean {
  return !existsSync(`/proc/${pid}/ns/net`);
}

/** Whether a container on these networks has no external access, because all of them except ingress are internal. */
export function isInternalOnly(networks: readonly NetworkEntry[]): boolean {
  const own = networks.filter(({ ingress }) => !ingress);
  return own.length > 0 && own.every(({ internal }) => internal);
}

export interface NetworkComponent {
  readonly name: string;
  /** Adopts the previous daemon's kernel state and creates what is missing. */
  start(table: NetworkTable, signal: AbortSignal): Promise<void>;
  /** Throws if a new container with these networks may not be connected now. Running containers are not affected. */
  admit?(table: NetworkTable, signal: AbortSignal, networkIds: readonly string[]): Promise<void>;
  /** Attaches a container, or repairs its attachments. A restarted daemon calls this for running containers. */
  attach(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void>;
  /** Called if the container joined the default bridge after `attach`, which replaced its default routes. */
  restoreRoutes?(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void>;
  /** Called after the container has exited. Idempotent. */
  detach(containerId: string, signal: AbortSignal): Promise<void>;
  /** Resolves once the kernel and DNS reflect the table. */
  apply(table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void>;
  /** Repairs any differences from the table and returns a description of each. */
  repair(table: NetworkTable, signal: AbortSignal): Promise<readonly string[]>;
  /** Returns the component's tunnel, or undefined if it is not set up. */
  tunnel?(): Tunnel | undefined;
  /** Returns the names that the container can resolve. */
  resolver?(wiring: NetworkSandbox): Resolver;
  /** Returns the published ports that host processes have bound, such as "22/tcp". */
  programPorts?(): readonly string[];
  /** Called after the ports that are shared with Docker have changed. */
  followShared?(table: NetworkTable): Promise<void>;
  stop(options: StopOptions, signal: AbortSignal): Promise<void>;
}

export interface StopOptions {
  /** Deletes all kernel state. Without it, traffic keeps flowing. */
  readonly remove: boolean;
  /** New components start next, so rules that protect containers must stay. */
  readonly isReplaced?: boolean;
}
