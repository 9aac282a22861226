// What the network of a node is made of: parts that each wire one thing (the way out, overlays, virtual addresses, names, published
// ports) and bring the kernel to what the table says. They are asked one after the other and do not know each other.

import { existsSync } from "node:fs";
import type { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../../proto/gen/networks.ts";
import type { Names } from "./names/dns-answer.ts";

/** What the leader tells of the networks that this node has a part in, whole. */
export interface NetworkTable {
  readonly networks: ReadonlyMap<string, NetworkEntry>;
  readonly nodes: ReadonlyMap<string, NodeEntry>;
  readonly services: ReadonlyMap<string, ServiceEntry>;
  /** By task id. */
  readonly endpoints: ReadonlyMap<string, EndpointEntry>;
}

/** Ids of what differs from the last table; one that is in the set and not in the table is gone. */
export type TableChanges = { readonly [Kind in keyof NetworkTable]: ReadonlySet<string> };

/** A container of this node, and what it is wired to. */
export interface Wiring {
  readonly containerId: string;
  readonly taskId: string;
  /** A process in its network namespace. */
  readonly pid: number;
  readonly attachments: readonly WiredNetwork[];
  /** Servers to ask for names that no network has; empty: this machine's. */
  readonly dnsServers: readonly string[];
  /** It is no task: somebody made it on this machine, whose own networks give it its DNS server. */
  readonly isGuest?: true;
}

export interface WiredNetwork {
  readonly network: NetworkEntry;
  /** CIDR form; the IPv4 one first. */
  readonly addresses: readonly string[];
}

/** A container, and the names that it knows. */
export interface Resolver extends Names {
  readonly containerId: string;
  /** For sentences: "task x". */
  readonly title: string;
  readonly pid: number;
  /** Empty: this machine's. */
  readonly dnsServers: readonly string[];
  /** It has no way out. */
  readonly isEnclosed: boolean;
  /** Settles when its packets to these virtual addresses are led to their services. */
  lead(addresses: readonly string[]): Promise<void>;
}

/** An end of the tunnel between nodes, from which packets can be sent through it. */
export interface Tunnel {
  /** Where the network namespace is pinned that it is in. */
  readonly path: string;
  readonly device: string;
  /** Bare; this node's. */
  readonly address: string;
  /** Bytes. */
  readonly mtu: number;
}

/** Whether a container's network is gone with its last process: what cannot be mended there needs no mending. */
export function hasEnded(pid: number): boolean {
  return !existsSync(`/proc/${pid}/ns/net`);
}

/** Whether who is on these networks has no way out: all are internal, beside the one that published ports come by. */
export function isEnclosed(networks: readonly NetworkEntry[]): boolean {
  const own = networks.filter(({ ingress }) => !ingress);
  return own.length > 0 && own.every(({ internal }) => internal);
}

export interface NetworkPart {
  readonly name: string;
  /** Adopts what an earlier daemon left in the kernel, and makes what is missing. */
  start(table: NetworkTable, signal: AbortSignal): Promise<void>;
  /** Wires a container up. Again: mends what is not as it should be (a daemon that restarted does so for what runs). */
  attach(wiring: Wiring, table: NetworkTable, signal: AbortSignal): Promise<void>;
  /** Call it when the container has ended. What is not there is no error. */
  detach(containerId: string, signal: AbortSignal): Promise<void>;
  /** Settles when kernel and names are as the table says. */
  apply(table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void>;
  /** Compares what there is with the table and mends it. The answer: what was not as it should be, in words. */
  repair(table: NetworkTable, signal: AbortSignal): Promise<readonly string[]>;
  /** Undefined: it is not there now. Absent: the part has none. */
  tunnel?(): Tunnel | undefined;
  /** The names that the container knows. Absent: the part has none. */
  resolver?(wiring: Wiring): Resolver;
  /** Published ports that programs of this node have, "22/tcp". Absent: the part publishes none. */
  programPorts?(): readonly string[];
  /** `remove` takes all of it away; without it, it serves on. */
  stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void>;
}
