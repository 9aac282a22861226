// Binds each task's addresses to its MAC address, and that to its port on the default bridge. Otherwise another
// container could answer ARP or neighbour discovery for the task, or use its MAC address, and receive its traffic. Pure.

import { rtnetlinkNeighbours } from "../../../native/index.ts";
import { type AddressPair, macOf } from "../mesh/plan.ts";
import type { Message } from "../rule-helpers.ts";

/** Returns the task's permanent neighbour entries. `bridge` is an interface index. */
export function taskNeighbours(bridge: number, { v4, v6 }: AddressPair): readonly rtnetlinkNeighbours.Neighbour[] {
  return (v6 === undefined ? [v4] : [v4, v6]).map((address) => ({ index: bridge, address, mac: macOf(v4) }));
}

/** `bridge` and `port` are interface indexes. The FDB entry is deleted with the port, but the neighbours are not. */
export function bindingMessages(task: {
  readonly bridge: number;
  readonly port: number;
  readonly address: AddressPair;
}): readonly Message[] {
  const { address, bridge, port } = task;
  return [
    rtnetlinkNeighbours.putStickyMac({ index: port, mac: macOf(address.v4) }),
    ...taskNeighbours(bridge, address).map(rtnetlinkNeighbours.putNeighbour),
  ];
}

export function neighbourText({ address, index, mac }: rtnetlinkNeighbours.Neighbour): string {
  return `${index} ${address} ${mac}`;
}
