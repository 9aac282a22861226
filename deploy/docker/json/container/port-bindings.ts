// A container's published ports in Docker's JSON.

import type { PublishedPort } from "../../../../proto/gen/containers.ts";
import { PortConfig } from "../../../../proto/gen/specs.ts";
import { protocolName } from "../../../../proto/model/network/port.ts";

type Binding = Readonly<Record<"HostIp" | "HostPort", string>>;

/** For example "80/tcp". */
export function portKey({ port = PortConfig.create() }: PublishedPort): string {
  return `${port.targetPort}/${protocolName(port.protocol)}`;
}

export function bindingsJson(ports: readonly PublishedPort[]): Readonly<Record<string, readonly Binding[]>> {
  const binding = ({ hostIp, port, lastPort }: PublishedPort): Binding => ({
    HostIp: hostIp,
    HostPort: [port?.publishedPort, lastPort].filter(Boolean).join("-"),
  });
  return Object.fromEntries([...Map.groupBy(ports, portKey)].map(([key, same]) => [key, same.map(binding)]));
}
