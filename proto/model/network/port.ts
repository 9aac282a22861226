// Helpers for published ports and their protocols.

import type { Service } from "../../gen/objects.ts";
import { type PortConfig, PortConfig_Protocol, PortConfig_PublishMode } from "../../gen/specs.ts";

/** Per service. The time that the kernel takes to update a node's rules grows with the square of the count. */
export const PORTS_MAX = 1_024;
/** Up to this many ports, a spec is limited only by its encoded size. */
export const FEW_PORTS_MAX = 256;

/** Where ingress ports are chosen from, as in Docker and Kubernetes. */
export const DYNAMIC: { readonly first: number; readonly last: number } = { first: 30_000, last: 32_767 };

/** IP protocol numbers. */
export const PROTOCOL_NUMBER = { tcp: 6, udp: 17, sctp: 132 } as const;

export type ProtocolName = keyof typeof PROTOCOL_NUMBER;

const PROTOCOLS: Readonly<Record<PortConfig_Protocol, ProtocolName>> = {
  [PortConfig_Protocol.TCP]: "tcp",
  [PortConfig_Protocol.UDP]: "udp",
  [PortConfig_Protocol.SCTP]: "sctp",
};

export function protocolName(protocol: PortConfig_Protocol): ProtocolName {
  return PROTOCOLS[protocol];
}

/** The service's allocated ports, or the requested ones until a manager has allocated them. */
export function effectivePorts({ endpoint, spec }: Service): readonly PortConfig[] {
  const inForce = endpoint?.ports ?? [];
  return inForce.length > 0 ? inForce : (spec?.endpoint?.ports ?? []);
}

/** Formats as "8080/tcp", which also serves as the key for port conflicts. */
export function printPort({ protocol, publishedPort }: Pick<PortConfig, "protocol" | "publishedPort">): string {
  return `${publishedPort}/${protocolName(protocol)}`;
}

/** Whether the port is published on every node. */
export function isIngressPort({ publishMode }: Pick<PortConfig, "publishMode">): boolean {
  return publishMode === PortConfig_PublishMode.INGRESS;
}

/** Whether it is a fixed host port, which only one task per node can use. */
export function isFixedPort(port: PortConfig): boolean {
  return port.publishMode === PortConfig_PublishMode.HOST && port.publishedPort !== 0;
}

/** Whether it is a fixed port on one address, so that its clients expect it on one node. */
export function isBoundPort(port: PortConfig): boolean {
  return isFixedPort(port) && port.hostIp !== undefined;
}

/** "127.0.0.1:" or "[::1]:", and empty for a port on all addresses. */
export function addressPrefix({ hostIp }: Pick<PortConfig, "hostIp">): string {
  if (hostIp === undefined) return "";
  return hostIp.includes(":") ? `[${hostIp}]:` : `${hostIp}:`;
}

/** Whether one node cannot publish both. */
export function portsCollide(a: PortConfig, b: PortConfig): boolean {
  if (a.publishedPort === 0 || a.publishedPort !== b.publishedPort || a.protocol !== b.protocol) return false;
  return a.hostIp === undefined || b.hostIp === undefined || a.hostIp === b.hostIp;
}

/** The addresses that a node must have to publish the ports. Every node has the loopback addresses. */
export function requiredAddresses(ports: readonly Pick<PortConfig, "hostIp">[]): readonly string[] {
  const addresses = new Set(ports.flatMap(({ hostIp }) => hostIp ?? []));
  return [...addresses].filter((address) => address !== "::1" && !address.startsWith("127."));
}
