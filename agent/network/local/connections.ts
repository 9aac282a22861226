// Builds the view of a running container's networks and ports that the API displays. Pure.

import { stripPrefixLength } from "../../../proto/base/ip.ts";
import { PublishedPort } from "../../../proto/gen/containers.ts";
import { macOf } from "../mesh/plan.ts";
import type { TaskNetworkState } from "../request.ts";
import { endpointOf, defaultRoutesOf } from "./members.ts";
import { BRIDGE, HOST, NONE, entryOf, idOf } from "./network.ts";
import type { Connections } from "./types.ts";
import type { NetworkAllocation } from "./sandboxes.ts";

export const UNCONNECTED: Connections = { endpoints: [], ports: [] };

export function standaloneConnections({ members, ports }: NetworkAllocation): Connections {
  const endpoints = members.filter(({ isHidden }) => !isHidden).map(endpointOf);
  return { endpoints, ports: defaultRoutesOf(members).length > 0 ? ports : [] };
}

/** As in Docker, a task is shown on the bridge only if it has no other network. */
export function taskConnections(containerId: string, task: TaskNetworkState): Connections {
  const own = { ...entryOf({ own: BRIDGE, host: HOST, none: NONE }[task.namespace]), gateways: [task.gateway] };
  const scope = task.attachments.length > 0 ? "swarm" : "local";
  const attachments = scope === "swarm" ? task.attachments : [{ network: own, addresses: task.addresses }];
  const endpoints = attachments.map(({ addresses, network }) => {
    const mac = addresses[0] === undefined ? "" : macOf(stripPrefixLength(addresses[0]));
    return endpointOf({ id: idOf(containerId, network.id), network, scope, addresses, mac, names: [] });
  });
  return {
    endpoints,
    ports: task.ports.map((port) => PublishedPort.create({ port, hostIp: port.hostIp ?? "0.0.0.0" })),
  };
}
