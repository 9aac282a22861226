// The allow-list for new networks, for a service's attachments and DNS names, and for published ports.

import { covers, parseCidr } from "../../../proto/base/ip.ts";
import type {
  IpamConfig,
  IpamOptions,
  NetworkAttachmentConfig,
  NetworkSpec,
  PortConfig,
} from "../../../proto/gen/specs.ts";
import {
  BRIDGE_DRIVER,
  DATAPATH_OPTION,
  ENCRYPTED_OPTION,
  HOST_DRIVER,
  MTU_OPTION,
  NULL_DRIVER,
  OVERLAY_DRIVER,
} from "../../../proto/model/network/driver.ts";
import { printPools } from "../../../proto/model/network/pools.ts";
import { isLoopbackPort, obeysFirewall, wasKeptOpen } from "../../../proto/model/network/firewall.ts";
import { DYNAMIC, isIngressPort, protocolName } from "../../../proto/model/network/port.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { DEFAULT_BRIDGE, isOnNetwork } from "../../../proto/model/task/networks.ts";
import { hasHostnamesOn } from "../../../proto/model/network/discovery.ts";
import { poolsOf } from "../../mechanisms/addresses/subnets.ts";
import { withServiceName } from "../../lifecycle/users/stack-names.ts";
import { type Rules, type Scope, type ServiceScope, applyRules, each, fields } from "./rules.ts";

export const NETWORK_RULES: Rules<NetworkSpec, Scope> = {
  // changes.ts checks the name and the labels.
  name: "any",
  labels: "any",
  driver: (driver, { review }) => {
    if (driver !== OVERLAY_DRIVER && driver !== BRIDGE_DRIVER) review.adminOnly(`network driver ${driver}`);
  },
  options: (options, { review }) => {
    for (const [key, value] of Object.entries(options))
      if (key !== MTU_OPTION && key !== ENCRYPTED_OPTION && !(key === DATAPATH_OPTION && value === "vxlan"))
        review.adminOnly(`network option ${key}`);
  },
  internal: "any",
  attachable: "any",
  ingress: "admin",
  ipv6: "any",
  ipam: each(fields<IpamConfig, Scope>({ subnet: checkSubnet, ipRange: "any", gateway: "any" })),
  ipamOptions: fields<IpamOptions, Scope>({ values: "any" }),
};

/** A subnet must fit an address pool, because any other could hide addresses that the nodes or other stacks need. */
function checkSubnet(subnet: string, { review }: Scope): void {
  const range = parseCidr(subnet);
  const pools = poolsOf(review.view);
  const isInPool = pools.some(({ base, size }) => {
    const pool = parseCidr(base);
    return pool !== undefined && range !== undefined && covers(pool, range) && range.prefix >= size;
  });
  if (!isInPool)
    review.reject(
      `subnet ${subnet}, which does not fit the cluster's ${printPools(pools)}, requires the admin role: choose one that fits, or have an admin deploy the stack the first time`,
    );
}

const ATTACHMENT_RULES: Rules<NetworkAttachmentConfig> = {
  // `checkAttachment` checks these three together.
  target: "any",
  aliases: "any",
  addresses: "any",
  driverOptions: "admin",
};

export function checkAttachment(attachment: NetworkAttachmentConfig, scope: ServiceScope): void {
  const { before, planned, review, spec, stack } = scope;
  const { addresses, target } = attachment;
  applyRules(ATTACHMENT_RULES, attachment, scope);
  // Tasks are on the default bridge whether or not they name it.
  if (target === DEFAULT_BRIDGE) return;
  const network = (review.view.networks.get(target) ?? planned.networks.get(target))?.spec;
  if (network === undefined) review.adminOnly(`using the removed network ${target}`);
  if (network === undefined || network.driver === NULL_DRIVER) return;
  const isOwn = review.owns(network);
  const grant = { kind: "network", value: network.name } as const;
  // A wildcard must not give the host's network by accident.
  if (network.driver === HOST_DRIVER) {
    if (!review.user.spec.allow.includes(`network=${network.name}`)) review.missingGrant("the host's network", grant);
    return;
  }
  if (!isOwn) review.requireGrant(`joining network ${network.name}`, grant);
  const had = before?.task.networks.find((other) => other.target === target)?.addresses ?? [];
  if (!isOwn && addresses.some((address) => !had.includes(address)))
    review.adminOnly(`a static address on the shared network ${network.name}`);
  const kept = dnsNamesOn(before, target);
  const added = dnsNamesOn(spec, target).filter((name) => !kept.includes(name));
  if (added.length === 0) return;
  const others = review.view.services.all().filter((other) => !review.owns(other.spec));
  if (isOwn && !others.some((other) => isOnNetwork(other.spec.task, target))) return;
  const taken = new Set(others.map((other) => other.spec.name.toLowerCase()));
  for (const text of added) {
    const name = withServiceName({ text, service: spec.name });
    const isTaken =
      taken.has(
        name
          .toLowerCase()
          .replace(/^tasks\./, "")
          .split(".")[0] ?? "",
      ) || taken.has(name.toLowerCase());
    const problem = isTaken ? "belongs to another service" : isOwn ? undefined : review.names.problem({ name, stack });
    if (problem !== undefined)
      review.reject(`on the shared network ${network.name}, the alias or hostname ${text} ${problem}`);
  }
}

/** The names that a spec chooses for itself on a network. */
export function dnsNamesOn(spec: NormalizedServiceSpec | undefined, networkId: string): readonly string[] {
  const attachment = spec?.task.networks.find(({ target }) => target === networkId);
  if (spec === undefined || attachment === undefined) return [];
  if (spec.task.discovery !== undefined && !hasHostnamesOn(attachment, spec)) return attachment.aliases;
  return [...attachment.aliases, spec.task.container.hostname].filter((name) => name !== "");
}

const PORT_RULES: Rules<PortConfig> = {
  name: "any",
  targetPort: "any",
  // A port on one address needs the same grant as on all.
  hostIp: "any",
  // `checkPort` checks these three together.
  protocol: "any",
  publishedPort: "any",
  publishMode: "any",
  // `checkPort` checks the first with the endpoint's `bypassFirewall`, and managers ignore the second in a spec.
  keptOpen: "any",
  behindFirewall: "any",
};

/** The grant for a port does not override the firewall, with which admins limit who reaches it. */
function startsBypassing(port: PortConfig, { before, spec }: ServiceScope): boolean {
  if (isLoopbackPort(port) || obeysFirewall(port, spec.endpoint)) return false;
  return !wasKeptOpen(port, { before: before?.endpoint.ports, after: spec.endpoint.ports });
}

export function checkPort(port: PortConfig, scope: ServiceScope): void {
  applyRules(PORT_RULES, port, scope);
  const protocol = protocolName(port.protocol);
  const suffix = protocol === "tcp" ? "" : `/${protocol}`;
  const fixed = `${port.publishedPort}${suffix}`;
  // In host mode, the node chooses from its own ephemeral range.
  const dynamic = isIngressPort(port) ? `${DYNAMIC.first}-${DYNAMIC.last}${suffix}` : "*";
  if (startsBypassing(port, scope))
    scope.review.requireGrant(`letting port ${port.targetPort} bypass the firewall`, {
      kind: "bypass-firewall",
      value: port.publishedPort === 0 ? dynamic : fixed,
    });
  if (port.publishedPort !== 0) scope.review.requireGrant(`publishing port ${fixed}`, { kind: "port", value: fixed });
  else
    scope.review.requireGrant(`publishing port ${port.targetPort} on any free port`, { kind: "port", value: dynamic });
}
