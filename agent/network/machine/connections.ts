// Builds the view of a running container's networks and ports that the API displays. Pure.

import { PublishedPort } from "../../../proto/gen/containers.ts";
import { macOf } from "../mesh/mesh-plan.ts";
import { bare } from "../names/dns-names.ts";
import type { TaskWires } from "../request.ts";
import { endpointOf, waysOut } from "./members.ts";
import { BRIDGE, HOST, NONE, entryOf, idOf } from "./network.ts";
import type { Connections } from "./types.ts";
import type { Holding } from "./wires.ts";

export const UNCONNECTED: Connections = { endpoints: [], ports: [] };

export function heldConnections({ members, ports }: Holding): Connections {
  const endpoints = members.filter(({ isHidden }) => !isHidden).map(endpointOf);
  return { endpoints, ports: waysOut(members).length > 0 ? ports : [] };
}

/** As in Docker, a task is shown on the bridge only if it has no other network. */
export function taskConnections(containerId: string, task: TaskWires): Connections {
  const own = { ...entryOf({ own: BRIDGE, host: HOST, none: NONE }[task.namespace]), gateways: [task.gateway] };
  const scope = task.attachments.length > 0 ? "swarm" : "local";
  const places = scope === "swarm" ? task.attachments : [{ network: own, addresses: task.addresses }];
  const endpoints = places.map(({ addresses, network }) => {
    const mac = addresses[0] === undefined ? "" : macOf(bare(addresses[0]));
    return endpointOf({ id: idOf(containerId, network.id), network, scope, addresses, mac, names: [] });
  });
  return { endpoints, ports: task.ports.map((port) => PublishedPort.create({ port, hostIp: "0.0.0.0" })) };
}
