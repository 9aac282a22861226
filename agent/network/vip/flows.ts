// Finds a container's connections that must be deleted or reset because their task has stopped serving or was removed.
// Pure.

import type { conntrack } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import type { AddressTarget } from "../direct/address-directory.ts";

/**
 * The UDP flows to delete, so that their next packet is translated again: those to a service that reach none of its serving
 * tasks, and those to `removed`, the addresses of services that no longer exist. A flow from a removed task would
 * capture packets to the virtual IP that it appeared to come from.
 */
export function staleFlows(
  connections: readonly conntrack.Connection[],
  meanings: ReadonlyMap<string, AddressTarget>,
  removed: ReadonlySet<string> = new Set(),
): readonly conntrack.Connection[] {
  return connections.filter(({ original, reply }) => {
    if (original.protocol !== PROTOCOL_NUMBER.udp) return false;
    if (reply.destination !== original.source && meanings.get(original.source)?.kind === "gone") return true;
    const meaning = meanings.get(original.destination);
    return meaning?.kind === "service" ? !meaning.backends.includes(reply.source) : removed.has(original.destination);
  });
}

/** The TCP connections to reset because their task was removed. A client that only reads would never notice. */
export function deadConnections(
  connections: readonly conntrack.Connection[],
  gone: ReadonlySet<string>,
): readonly conntrack.Connection[] {
  return connections.filter(
    ({ original, reply }) => original.protocol === PROTOCOL_NUMBER.tcp && gone.has(reply.source),
  );
}
