// Reads what the choice of a node bridge's IPv4 subnet depends on from the kernel, and makes the choice.

import { readFile } from "node:fs/promises";
import { type NetworkWorker, rtnetlink } from "../../../native/index.ts";
import { type IpRange, toIpRange } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { chooseSubnet } from "./choose-subnet.ts";
import { isSameSubnet, parseBridgeSubnet, routesOf, withGateway } from "./subnet.ts";

export interface SubnetQuery {
  readonly worker: NetworkWorker;
  readonly logger: Logger;
  /** The bridge's interface name. */
  readonly bridge: string;
  /** The value of `--bip`. */
  readonly configured: string | undefined;
  readonly saved: string | undefined;
  /** Whether running containers have addresses on the bridge. */
  readonly isInUse: boolean;
  /** The subnets (CIDR) of the node's other networks. */
  readonly networks: readonly string[];
}

/** Throws FailedPrecondition if no subnet can be used. */
export async function findSubnet(query: SubnetQuery): Promise<IpRange> {
  const { bridge, configured, isInUse, saved } = query;
  const known = saved === undefined ? undefined : parseBridgeSubnet(saved);
  const present = await subnetsOn(query);
  // The kernel's state wins over the saved one, which can be missing or out of date.
  const confirmed = present.find((each) => known !== undefined && isSameSubnet(each, known));
  const situation = {
    configured: configured === undefined ? undefined : parseBridgeSubnet(configured),
    previous: confirmed ?? present[0] ?? known,
    isInUse,
    routes: routesOf(await readFile("/proc/thread-self/net/route", "utf8"), bridge),
    networks: query.networks.map(toIpRange).filter(({ bits }) => bits === 32),
  };
  const { subnet, warning } = chooseSubnet(situation);
  if (warning !== undefined) query.logger.warn(warning);
  return subnet;
}

/** Returns the subnets that the bridge has in the kernel. */
async function subnetsOn({ bridge, worker }: SubnetQuery): Promise<readonly IpRange[]> {
  const [links = [], addresses = []] = await worker.run([
    { protocol: "route", messages: [rtnetlink.dumpLinks()] },
    { protocol: "route", messages: [rtnetlink.dumpAddresses(rtnetlink.AF.INET)] },
  ]);
  const link = rtnetlink.linksOf(links).find(({ name }) => name === bridge);
  return rtnetlink
    .addressesOf(addresses)
    .filter(({ index }) => index === link?.index)
    .map(({ address, prefix }) => withGateway({ ...toIpRange(address), prefix }));
}
