// Adds the source filter to a running container that was started without one.

import { rtnetlink, rtnetlinkLinks } from "../../../native/index.ts";
import { addressesIn } from "../device/container-interface.ts";
import type { NamespaceClient } from "../mesh/namespace-client.ts";
import { isFiltered } from "./source-filter.ts";
import { interfaceMessages, ownAddressMessages } from "./source-rules.ts";

/** Does nothing if someone added an interface or an IPv4 address, because the filter may then stop what they set up. */
export async function adoptFilter(space: NamespaceClient, pid: number, own: readonly string[]): Promise<void> {
  if (await isFiltered(space, pid)) return;
  const list = await space.list({ pid }, rtnetlink.dumpLinks());
  const [macs, found] = [rtnetlinkLinks.macsOf(list), await addressesIn(space, pid)];
  const devices = rtnetlink
    .linksOf(list)
    .filter(({ name, up }) => up && name !== "lo")
    .map(({ index, kind, name }) => {
      const addresses = found.filter((each) => each.index === index).map(({ address }) => address);
      // A macvlan interface does not show whether its parent is an overlay or a physical network.
      return { index, name, addresses, mac: macs.get(index) ?? "", isOnLan: kind === "macvlan" };
    });
  const isOurs = ({ addresses }: (typeof devices)[number]): boolean => {
    const v4 = addresses.filter((address) => !address.includes(":"));
    return v4.length > 0 && v4.every((address) => own.includes(address));
  };
  if (devices.every(isOurs))
    await space.nft({ pid }, [...ownAddressMessages(own), ...devices.flatMap(interfaceMessages)]);
}
