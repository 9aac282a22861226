// Puts the ports of a new container behind the host's ufw or firewalld. Containers that 0.4.0 created stay open.

import type { AgentComponents, ContainerView } from "../../../../agent/index.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { PublishedPort } from "../../../../proto/gen/containers.ts";
import { closedPortWarnings } from "../../../../proto/model/network/firewall-commands.ts";
import { BYPASS_FIREWALL_LABEL, isLoopbackPort } from "../../../../proto/model/network/firewall.ts";
import { printPort } from "../../../../proto/model/network/port.ts";

/** `labels` are those of the request, so that an image cannot open its own ports. */
export function behindFirewall(
  requested: readonly PublishedPort[],
  labels: Readonly<Record<string, string>>,
  components: AgentComponents,
): { readonly ports: readonly PublishedPort[]; readonly closed: readonly WarningText[] } {
  const ports = requested.map((each) => ({
    ...each,
    port: each.port && {
      ...each.port,
      behindFirewall: labels[BYPASS_FIREWALL_LABEL] !== "true" && !isLoopbackPort(each),
    },
  }));
  const known = ports.map((each) =>
    isDynamic(each) ? { port: each.port && { ...each.port, publishedPort: 0 } } : each,
  );
  return { ports, closed: warningsFor(known, components) };
}

/** Dynamic ports get their numbers at each start. */
export function closedDynamicPorts(
  { config, ports }: ContainerView,
  components: AgentComponents,
): readonly WarningText[] {
  const fixed = new Set(config.ports.flatMap((each) => (each.port && !isDynamic(each) ? printPort(each.port) : [])));
  return warningsFor(
    ports.filter(({ port }) => port !== undefined && !fixed.has(printPort(port))),
    components,
  );
}

function isDynamic({ lastPort = 0, port }: PublishedPort): boolean {
  return lastPort > 0 || port?.publishedPort === 0;
}

function warningsFor(
  published: readonly Pick<PublishedPort, "port">[],
  { bridge }: AgentComponents,
): readonly WarningText[] {
  const ports = published.flatMap(({ port }) => (port?.behindFirewall === true ? [port] : []));
  return closedPortWarnings("the container", [{ name: "this host", firewall: bridge.gate.firewall, ports }]);
}
