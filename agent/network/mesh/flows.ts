// Finds the UDP and SCTP flows that a change of the mesh leaves with the wrong receiver; flows/port-flows.ts explains why they
// must be deleted. A UDP flow leaves a task when it stops serving. An SCTP association stays until the task is gone. Pure.

import type { conntrack } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { type Delivery, FLOW_PROTOCOLS, type AddressPort, deliveriesOf } from "../flows/port-flows.ts";
import { subnetOf } from "./static-config.ts";
import { type MeshPlan, type MeshPort, addressTexts, portKey } from "./plan.ts";

/** The protocols whose flows must be checked after a change. Without `from`, the previous rules are unknown. */
export function changedProtocols({ from, to }: { readonly from?: MeshPlan; readonly to: MeshPlan }): readonly number[] {
  if (from === undefined) return FLOW_PROTOCOLS;
  const remaining = new Set(addressTexts(to));
  const losesTask = addressTexts(from).some((address) => !remaining.has(address));
  return FLOW_PROTOCOLS.filter((protocol) => {
    const [before, after] = [routesOf(from, protocol), routesOf(to, protocol)];
    return before !== after || (losesTask && after !== "");
  });
}

/** The entries to delete. `own` holds the node's addresses. */
export function staleFlows(
  connections: readonly conntrack.Connection[],
  { plan, own }: { readonly plan: MeshPlan; readonly own: ReadonlySet<string> },
): readonly conntrack.Connection[] {
  const ports = new Map(plan.ports.map((port) => [`${PROTOCOL_NUMBER[port.protocol]} ${port.port}`, port]));
  const tasks = new Set(addressTexts(plan));
  const isStale = ({ sentTo, receiver }: Delivery, port: MeshPort): boolean => {
    // A flow to a container outside the mesh is deleted when that container releases the port.
    if (!isOfMesh(plan, receiver.address))
      return receiver.address === sentTo.address && port.kept?.includes(sentTo.address) !== true;
    if (!tasks.has(receiver.address)) return true;
    return port.protocol === "udp" && port.backends.length > 0 && !isBackend(port, receiver);
  };
  return connections.filter((connection) => {
    const { isTranslated, original, reply } = connection;
    if (!FLOW_PROTOCOLS.includes(original.protocol)) return false;
    const portAt = (number: number): MeshPort | undefined => ports.get(`${original.protocol} ${number}`);
    const isUnpublished = isTranslated && portAt(original.destinationPort) === undefined;
    if (isUnpublished && isOfMesh(plan, reply.source)) return true;
    return deliveriesOf(connection, own).some((delivery) => {
      const port = portAt(delivery.sentTo.port);
      return port !== undefined && isStale(delivery, port);
    });
  });
}

/** The ports of one protocol and their receivers, as text to compare. */
function routesOf(plan: MeshPlan, protocol: number): string {
  return plan.ports
    .filter((port) => PROTOCOL_NUMBER[port.protocol] === protocol)
    .map((port) => JSON.stringify([portKey(port), port.backends, port.kept]))
    .join();
}

function isBackend({ backends }: MeshPort, { address, port }: AddressPort): boolean {
  return backends.some((each) => each.port === port && (each.address.v4 === address || each.address.v6 === address));
}

function isOfMesh({ subnets }: MeshPlan, address: string): boolean {
  const subnet = address.includes(":") ? subnets.v6 : subnets.v4;
  if (subnet === undefined) return false;
  const prefix = subnet.split("/")[1] ?? "";
  return subnetOf(`${address}/${prefix}`) === subnetOf(subnet);
}
