// Decides which published ports a node's ufw or firewalld applies to.

import type { EndpointSpec, PortConfig } from "../../gen/specs.ts";

/** A node reports no more of the port ranges that its firewall allows. */
export const ALLOWED_RANGES_MAX = 256;
/** With the value "true", the ports of a standalone container bypass the firewall. */
export const BYPASS_FIREWALL_LABEL = "tsswarm.bypass-firewall";

/** Whether no other host can reach the port in any case. */
export function isLoopbackPort({ hostIp = "" }: Pick<PortConfig, "hostIp">): boolean {
  return hostIp === "::1" || hostIp.startsWith("127.");
}

export function obeysFirewall(port: PortConfig, { bypassFirewall }: Pick<EndpointSpec, "bypassFirewall">): boolean {
  return bypassFirewall !== true && port.keptOpen !== true && !isLoopbackPort(port);
}

/** Marks the ports of a service that was reachable whatever the firewall said. */
export function keptOpen(ports: readonly PortConfig[]): PortConfig[] {
  return ports.map((port) => (isLoopbackPort(port) ? port : { ...port, keptOpen: true }));
}

/** Identifies a port as its clients see it. */
export function reachKey({ protocol, publishedPort, targetPort }: PortConfig): string {
  return `${protocol} ${publishedPort === 0 ? `to ${targetPort}` : publishedPort}`;
}
