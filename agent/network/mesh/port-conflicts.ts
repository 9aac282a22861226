// Finds published ports that a host process bound first. The process keeps its clients. If it listens on all addresses,
// the port is not routed to tasks on this node. If it listens on specific ones (127.0.0.53:53), all other addresses are
// routed.

import { type Listener, type NetworkWorker, dumpListeners, listenersOf } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { type MeshPort, portKey } from "./plan.ts";

const EVERYWHERE = ["0.0.0.0", "::"];

/** For each port, the addresses that the host process keeps, or "all". */
export type PortConflicts = ReadonlyMap<string, readonly string[] | "all">;

/** `taken` holds the ports that this daemon failed to bind. */
export async function findPortConflicts(worker: NetworkWorker, taken: readonly MeshPort[]): Promise<PortConflicts> {
  const found = new Map<string, readonly string[] | "all">();
  for (const protocol of ["tcp", "udp"] as const) {
    const requested = taken.filter((port) => port.protocol === protocol);
    if (requested.length === 0) continue;
    // One dump per job, because the kernel runs only one dump at a time on a socket.
    const jobs = dumpListeners(PROTOCOL_NUMBER[protocol]).map((message) => ({
      protocol: "sockets" as const,
      messages: [message],
    }));
    const answers = await worker.run(jobs);
    const listeners = answers.flatMap(listenersOf);
    for (const port of requested) {
      const addresses = addressesOf(listeners, port.port);
      if (addresses.length > 0) found.set(portKey(port), addresses);
    }
  }
  return found;
}

function addressesOf(listeners: readonly Listener[], port: number): readonly string[] | "all" {
  const addresses = new Set(listeners.filter((each) => each.port === port).map(({ address }) => address));
  return EVERYWHERE.some((address) => addresses.has(address)) ? "all" : [...addresses].sort();
}

/** Whether the conflict affects remote clients. A listener on loopback does not. */
export function blocksRemoteClients(kept: readonly string[] | "all" | undefined): boolean {
  return kept === "all" || (kept ?? []).some((address) => !/^(127\.|::1$)/.test(address));
}

/** Removes or restricts the ports that host processes have bound. */
export function withoutPortConflicts(ports: readonly MeshPort[], programs: PortConflicts): readonly MeshPort[] {
  if (programs.size === 0) return ports;
  return ports.flatMap((port) => {
    const kept = programs.get(portKey(port));
    return kept === undefined ? [port] : kept === "all" ? [] : [{ ...port, kept }];
  });
}
