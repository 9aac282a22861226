// Finds the ports in mode host that a node cannot publish. It forwards them through its bridge, which tasks on the
// networks host and none, or only on internal networks, are not connected to.

import { shortList } from "../../base/text.ts";
import type { NetworkSpec, PortConfig } from "../../gen/specs.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { HOST_DRIVER, NULL_DRIVER } from "./driver.ts";
import { isIngressPort } from "./port.ts";

export interface UnpublishedPorts {
  readonly ports: readonly PortConfig[];
  /** Includes the fix. */
  readonly reason: string;
}

type Network = Pick<NetworkSpec, "driver" | "internal">;

const LISTED_MAX = 5;

/** `networks` are those of the service, without the default bridge. */
export function unpublishedPorts({ endpoint }: NormalizedServiceSpec, networks: readonly Network[]): UnpublishedPorts {
  const ports = endpoint.ports.filter((port) => !isIngressPort(port));
  if (networks.some(({ driver }) => driver === HOST_DRIVER))
    return {
      ports: ports.filter(({ publishedPort, targetPort }) => publishedPort !== 0 && publishedPort !== targetPort),
      reason: "tasks on network host listen on the node's own ports; publish the same number, or remove the port",
    };
  if (networks.some(({ driver }) => driver === NULL_DRIVER))
    return { ports, reason: "tasks on network none cannot be reached; remove the port" };
  return {
    ports: networks.length > 0 && networks.every(({ internal }) => internal) ? ports : [],
    reason: "the service is only on internal networks; use mode=ingress, or add a network that is not internal",
  };
}

export function unpublishedText({ ports, reason }: UnpublishedPorts): string {
  const numbers = ports.map(({ targetPort }) => String(targetPort));
  return `port ${shortList(numbers, LISTED_MAX)} in mode host is not published: ${reason}`;
}

export function withoutPorts(spec: NormalizedServiceSpec, ports: readonly PortConfig[]): NormalizedServiceSpec {
  return {
    ...spec,
    endpoint: { ...spec.endpoint, ports: spec.endpoint.ports.filter((port) => !ports.includes(port)) },
  };
}
