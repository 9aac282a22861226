// Decides which published ports a node's ufw or firewalld applies to.

import type { EndpointSpec, PortConfig } from "../../gen/specs.ts";
import { DYNAMIC, isIngressPort } from "./port.ts";

/** A node reports no more of the port ranges that its firewall allows. */
export const ALLOWED_RANGES_MAX = 256;
/** With the value "true", the ports of a standalone container bypass the firewall. */
export const BYPASS_FIREWALL_LABEL = "tsswarm.bypass-firewall";

export function firewallFailureText(error: string): string {
  return `the host's firewall cannot be applied to published ports (${error}); fix that, or use --bypass-firewall`;
}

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

/** Whether a port of `after` is, to its clients, one that was kept open in `before`. */
export function wasKeptOpen(
  port: PortConfig,
  { after, before = [] }: { readonly before: readonly PortConfig[] | undefined; readonly after: readonly PortConfig[] },
): boolean {
  const open = before.filter((old) => old.keptOpen === true && old.protocol === port.protocol);
  if (port.publishedPort !== 0) return open.some((old) => old.publishedPort === port.publishedPort);
  // `migrate` stores the number that Docker chose, and the allocator keeps it for a file that names none.
  const keepsNumber = ({ publishedPort, ...old }: PortConfig): boolean =>
    isIngressPort(port) &&
    old.publishMode === port.publishMode &&
    publishedPort >= DYNAMIC.first &&
    publishedPort <= DYNAMIC.last &&
    !after.some((other) => other.protocol === port.protocol && other.publishedPort === publishedPort);
  return open.some((old) => old.targetPort === port.targetPort && (old.publishedPort === 0 || keepsNumber(old)));
}

/** Identifies a port as its clients see it. */
export function reachKey({ protocol, publishedPort, targetPort }: PortConfig): string {
  return `${protocol} ${publishedPort === 0 ? `to ${targetPort}` : publishedPort}`;
}
