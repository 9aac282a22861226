// Puts the ports of a new container behind the host's ufw or firewalld. Containers that 0.4.0 created stay open.

import type { AgentComponents } from "../../../../agent/index.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { PublishedPort } from "../../../../proto/gen/containers.ts";
import { closedPortWarnings } from "../../../../proto/model/network/firewall-commands.ts";
import { BYPASS_FIREWALL_LABEL, isLoopbackPort } from "../../../../proto/model/network/firewall.ts";

/** `labels` are those of the request, so that an image cannot open its own ports. */
export function behindFirewall(
  requested: readonly PublishedPort[],
  labels: Readonly<Record<string, string>>,
  { bridge }: AgentComponents,
): { readonly ports: readonly PublishedPort[]; readonly closed: readonly WarningText[] } {
  const ports = requested.map((each) => ({
    ...each,
    port: each.port && {
      ...each.port,
      behindFirewall: labels[BYPASS_FIREWALL_LABEL] !== "true" && !isLoopbackPort(each),
    },
  }));
  const guarded = ports.flatMap(({ port }) => (port?.behindFirewall === true ? [port] : []));
  const host = { name: "this host", firewall: bridge.gate.firewall, ports: guarded };
  return { ports, closed: closedPortWarnings("the container", [host]) };
}
