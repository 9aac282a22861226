// The addresses that the node's bridge has in its subnets, and what a container needs to go out by it. Pure.

import { rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { networkOf, toIpRange } from "../../../proto/base/ip.ts";
import { gatewayOf } from "./subnet.ts";

type Address = Omit<rtnetlink.LinkAddress, "index">;

/** The node asks for containers from it. The one that the kernel gives the bridge is there a second late, and nobody is found until then. */
export const LINK_LOCAL: Address = { address: "fe80::1", prefix: 64 };

/** Of the subnet (CIDR form); the containers' gateway first. */
export function bridgeAddresses(subnet: string): readonly [Address, ...Address[]] {
  const range = networkOf(toIpRange(subnet));
  const gateway = { address: gatewayOf(range), prefix: range.prefix };
  return range.bits === 32 ? [gateway] : [gateway, LINK_LOCAL];
}

/** A container's own address, and its default route. `index`: of its device. */
export function containerWay(container: {
  readonly index: number;
  readonly address: string;
  readonly subnet: string;
}): readonly ReturnType<typeof rtnetlink.addAddress>[] {
  const { index, address, subnet } = container;
  const [gateway] = bridgeAddresses(subnet);
  const to = address.includes(":") ? "::/0" : "0.0.0.0/0";
  return [
    rtnetlink.addAddress({ index, address, prefix: gateway.prefix }),
    rtnetlinkRouting.putRoute({ to, via: gateway.address, index }),
  ];
}
