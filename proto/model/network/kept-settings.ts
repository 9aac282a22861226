// Keeps the network settings that Docker's clients drop when they read a service and write it back. An update
// must never open a port on all addresses that was on one.

import { invalid } from "../../base/errors.ts";
import type { PortConfig } from "../../gen/specs.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { printPort } from "./port.ts";

/** Throws InvalidArgument if a port without an address takes the place of one that has an address. */
export function withKeptNetworking(
  requested: NormalizedServiceSpec,
  before: NormalizedServiceSpec,
): NormalizedServiceSpec {
  const { endpoint, task } = requested;
  return {
    ...requested,
    task: { ...task, discovery: task.discovery ?? before.task.discovery },
    endpoint: {
      ...endpoint,
      ports: withKeptAddresses(endpoint.ports, before),
      bypassFirewall: endpoint.bypassFirewall ?? before.endpoint.bypassFirewall,
    },
  };
}

function withKeptAddresses(
  requested: readonly PortConfig[],
  { endpoint }: NormalizedServiceSpec,
): readonly PortConfig[] {
  if (endpoint.ports.every(({ hostIp }) => hostIp === undefined)) return requested;
  const unmatched = Map.groupBy(endpoint.ports, keyOf);
  const added: PortConfig[] = [];
  const ports = requested.map((port) => {
    const same = unmatched.get(keyOf(port)) ?? [];
    const index = same.findIndex(({ hostIp }) => hostIp === (port.hostIp ?? hostIp));
    if (index >= 0) return { ...port, hostIp: same.splice(index, 1)[0]?.hostIp };
    if (port.hostIp === undefined) added.push(port);
    return port;
  });
  for (const old of [...unmatched.values()].flat())
    if (old.hostIp !== undefined && added.some((port) => replaces({ port, old })))
      throw invalid(
        `port ${old.targetPort} is published only on ${old.hostIp}, and this update would open it on all addresses: change it with "tsswarm up", or remove the port in a separate update first`,
      );
  return ports;
}

function keyOf(port: PortConfig): string {
  return `${printPort(port)} ${port.targetPort} ${port.publishMode}`;
}

function replaces({ old, port }: Readonly<Record<"old" | "port", PortConfig>>): boolean {
  return port.targetPort === old.targetPort || (port.publishedPort !== 0 && port.publishedPort === old.publishedPort);
}
