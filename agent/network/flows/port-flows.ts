// Finds the conntrack entries that send a published port's clients to the wrong destination. The kernel translates a
// flow once, at its first packet. UDP and SCTP flows are not reset, so an active sender keeps its entry until it is
// deleted. Pure.

import type { conntrack } from "../../../native/index.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { PROTOCOL_NUMBER, protocolName } from "../../../proto/model/network/port.ts";

export const FLOW_PROTOCOLS: readonly number[] = [PROTOCOL_NUMBER.udp, PROTOCOL_NUMBER.sctp];

export interface AddressPort {
  readonly address: string;
  readonly port: number;
}

/** An entry delivers packets that are sent to `sentTo`, on this node, to `receiver`. */
export interface Delivery {
  readonly sentTo: AddressPort;
  readonly receiver: AddressPort;
}

/** A port that one container publishes on this node. */
export interface ContainerPort {
  readonly port: PortConfig;
  /** "0.0.0.0" and "::" mean all addresses of that family. If absent, all addresses of the node. */
  readonly hostIp?: string | undefined;
  /** The container's addresses. Empty if the port is no longer published. */
  readonly addresses: readonly string[];
}

/**
 * Both directions count. When a server sends first, from its own port (as a VPN peer does), its clients' packets match the
 * entry as replies. `own` holds the node's addresses.
 */
export function deliveriesOf({ original, reply }: conntrack.Connection, own: ReadonlySet<string>): readonly Delivery[] {
  return [
    deliveryOf({ incoming: original, outgoing: reply }),
    deliveryOf({ incoming: reply, outgoing: original }),
  ].filter(({ sentTo }) => own.has(sentTo.address) || sentTo.address.startsWith("127."));
}

export function protocolOf({ port }: ContainerPort): number {
  return PROTOCOL_NUMBER[protocolName(port.protocol)];
}

/** The entries for these ports that deliver to anything but the port's container. */
export function stalePortFlows(
  connections: readonly conntrack.Connection[],
  { ports, own }: { readonly ports: readonly ContainerPort[]; readonly own: ReadonlySet<string> },
): readonly conntrack.Connection[] {
  const byKey = Map.groupBy(ports, (each) => `${protocolOf(each)} ${each.port.publishedPort}`);
  return connections.filter((connection) =>
    deliveriesOf(connection, own).some(({ sentTo, receiver }) =>
      byKey
        .get(`${connection.original.protocol} ${sentTo.port}`)
        ?.some((each) => isPublishedOn(each, sentTo.address) && !isTarget(each, receiver)),
    ),
  );
}

function deliveryOf({ incoming, outgoing }: Readonly<Record<"incoming" | "outgoing", conntrack.Tuple>>): Delivery {
  return {
    sentTo: { address: incoming.destination, port: incoming.destinationPort },
    receiver: { address: outgoing.source, port: outgoing.sourcePort },
  };
}

function isPublishedOn({ hostIp }: ContainerPort, address: string): boolean {
  return hostIp === undefined || hostIp === address || hostIp === (address.includes(":") ? "::" : "0.0.0.0");
}

function isTarget({ addresses, port }: ContainerPort, receiver: AddressPort): boolean {
  return receiver.port === port.targetPort && addresses.includes(receiver.address);
}
