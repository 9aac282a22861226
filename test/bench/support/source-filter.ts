// Gives a pair's containers the source filter, which the daemon adds to every container.

import { interfaceMessages, ownAddressMessages } from "../../../agent/network/guard/source-rules.ts";
import { NamespaceClient } from "../../../agent/network/mesh/namespace-client.ts";
import { NetworkWorker } from "../../../native/index.ts";
import { inside } from "../../container/support/overlay-lab.ts";
import type { Pair } from "./overlay-layouts.ts";

interface Link {
  readonly ifname: string;
  readonly address: string;
  readonly addr_info: readonly { readonly local: string }[];
}

export async function withSourceFilter(pair: Pair): Promise<Pair> {
  const space = new NamespaceClient({ worker: new NetworkWorker(), path: "" });
  for (const { pid } of [pair.client, pair.server]) {
    const devices = (JSON.parse(inside({ pid }, "ip -j addr")) as readonly Link[])
      .filter(({ ifname }) => ifname !== "lo")
      .map((link) => ({ name: link.ifname, mac: link.address, addresses: link.addr_info.map(({ local }) => local) }));
    const own = ownAddressMessages(devices.flatMap(({ addresses }) => addresses));
    await space.nft({ pid }, [...own, ...devices.flatMap(interfaceMessages)]);
  }
  return pair;
}
