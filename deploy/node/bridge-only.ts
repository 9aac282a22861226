// People's containers on the node's bridge alone.

import type { EngineOptions, NodeNetworks } from "../../agent/index.ts";

export function bridgeOnly(network: NodeNetworks): EngineOptions["network"] {
  let started: Promise<void> | undefined;
  return {
    resolve: () => Promise.resolve({ id: "bridge", name: "bridge", driver: "bridge" }),
    check: (places) => Promise.resolve(places),
    nameOf: (id) => id,
    reserve: (request, signal) => (started ??= network.start(signal)).then(() => network.reserve(request, signal)),
    attach: (wires, signal) => network.attach(wires, signal),
    resume: (wires, signal) => network.resume(wires, signal),
    change: (wires, signal) => network.reserve(wires, signal),
    withdraw: (id, signal) => network.withdraw(id, signal),
    detach: (id, signal) => network.detach(id, signal),
    reconcile: () => Promise.resolve(),
    connectionsOf: () => ({ endpoints: [], ports: [] }),
    hostGateway: () => Promise.reject(new Error("the gateway is not known")),
  };
}
