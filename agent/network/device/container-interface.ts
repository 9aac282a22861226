// Creates or repairs a container's interface on a network, with its addresses. The interface is either a macvlan on a
// parent in the host or a pinned namespace, or a veth into a bridge there.

import { existsSync } from "node:fs";
import { rtnetlink, rtnetlinkLinks } from "../../../native/index.ts";
import { hasErrno, unavailable } from "../../../proto/base/errors.ts";
import type { LeftoverDevices } from "./leftover-devices.ts";
import type { NamespaceClient } from "../mesh/namespace-client.ts";
import type { OverlayDevice } from "../overlay/plan.ts";
import { filterInterface } from "../guard/source-filter.ts";

export interface InterfaceRequest {
  /** The network's name, for messages. */
  readonly network: string;
  readonly device: OverlayDevice;
  /** The parent interface or bridge. */
  readonly under: {
    readonly where: "host" | "ingress";
    readonly index: number;
    readonly mtu: number;
  } & ({ readonly kind: "device"; readonly left: LeftoverDevices } | { readonly kind: "bridge" });
  /** A process in the container's namespace. */
  readonly pid: number;
}

/** Unless a network is given that name, eth0 belongs to the default bridge. */
const FIRST_DEVICE = 1;
const KINDS: ReadonlySet<string> = new Set(["macvlan", "veth"]);
/** Name prefix of the bridge ends of veths. */
const VETH = "c-";
const HAS_V6 = existsSync("/proc/sys/net/ipv6");

/** Returns a description of each repair. Throws Unavailable if the interface is deleted concurrently. */
export async function ensureInterface(space: NamespaceClient, request: InterfaceRequest): Promise<readonly string[]> {
  const { network, device, under, pid } = request;
  const { mtu } = under;
  const present = await deviceIn(space, { pid, mac: device.mac });
  if (present === undefined) await make(space, request);
  const link = present ?? (await deviceIn(space, { pid, mac: device.mac }));
  if (link === undefined) throw unavailable(`interface on network ${network} was deleted while it was being created`);
  const { index, up } = link;
  if (under.kind === "bridge") await keepPlugged(space, request);
  if (link.mtu !== mtu) await space.route({ pid }, [rtnetlinkLinks.setMtu({ index, mtu })]);
  if (!up) {
    const addresses = device.addresses.map(({ address }) => address);
    await filterInterface(space, pid, { name: link.name, mac: device.mac, addresses, isOnLan: under.where === "host" });
    await setUp(space, request, index);
  }
  const has = new Set(
    (await addressesIn(space, pid)).filter((each) => each.index === index).map((each) => each.address),
  );
  const missing = device.addresses.filter(({ address }) => isFamilySupported(address) && !has.has(address));
  await space.ensure(
    { pid },
    missing.map((each) => rtnetlink.addAddress({ index, ...each })),
  );
  if (present === undefined) return [`the interface of a container on network ${network}`];
  return [
    ...(up ? [] : [`a container's interface on network ${network} was down`]),
    ...missing.map(({ address }) => `the address ${address} of a container`),
  ];
}

/** Deletes an exited container's veth pair from the bridge if it still exists. */
export async function deleteBridgeVeth(
  space: NamespaceClient,
  of: { readonly where: "host" | "ingress"; readonly mac: string },
): Promise<void> {
  await space.drop(of.where, [rtnetlink.deleteLink(vethName(of.mac))]);
}

/** Finds the container's interface by MAC. */
export async function deviceIn(
  space: NamespaceClient,
  of: { readonly pid: number; readonly mac: string },
): Promise<rtnetlink.Link | undefined> {
  const list = await space.list({ pid: of.pid }, rtnetlink.dumpLinks());
  const macs = rtnetlinkLinks.macsOf(list);
  return rtnetlink.linksOf(list).find(({ kind, index }) => KINDS.has(kind) && macs.get(index) === of.mac);
}

/** Returns the first unused name in the container, from eth1 up. */
export async function nextInterfaceName(space: NamespaceClient, pid: number): Promise<string> {
  const names = new Set(rtnetlink.linksOf(await space.list({ pid }, rtnetlink.dumpLinks())).map(({ name }) => name));
  let number = FIRST_DEVICE;
  while (names.has(`eth${number}`)) number += 1;
  return `eth${number}`;
}

/** Whether the kernel supports the address's family. */
export function isFamilySupported(address: string): boolean {
  return HAS_V6 || !address.includes(":");
}

/** Only one macvlan interface per MAC can be up, so one left by a previous container is deleted. */
async function setUp(space: NamespaceClient, { device, under, pid }: InterfaceRequest, index: number): Promise<void> {
  const up = [rtnetlink.setUp(index)];
  try {
    await space.route({ pid }, up);
  } catch (error) {
    if (under.kind === "bridge" || !hasErrno(error, "EADDRINUSE")) throw error;
    await under.left.sweep(device.mac, pid);
    await space.route({ pid }, up);
  }
}

/** Reconnects a veth whose bridge was deleted, and gives its end there the network's MTU. */
async function keepPlugged(space: NamespaceClient, { device, under }: InterfaceRequest): Promise<void> {
  const links = rtnetlink.linksOf(await space.list(under.where, rtnetlink.dumpLinks()));
  const end = links.find(({ name }) => name === vethName(device.mac));
  if (end !== undefined && end.mtu !== under.mtu)
    await space.route(under.where, [rtnetlinkLinks.setMtu({ index: end.index, mtu: under.mtu })]);
  if (end === undefined || (end.master === under.index && end.up)) return;
  await space.route(under.where, [rtnetlink.setMaster({ index: end.index, master: under.index })]);
}

async function make(space: NamespaceClient, { device, under, pid }: InterfaceRequest): Promise<void> {
  const { index, kind, mtu, where } = under;
  const end = { name: device.name ?? (await nextInterfaceName(space, pid)), mac: device.mac, pid };
  if (kind === "device") {
    await space.route(where, [rtnetlinkLinks.makeMacvlan({ ...end, mtu, link: index })]);
  } else {
    // Delete any leftover veth with this name.
    await space.drop(where, [rtnetlink.deleteLink(vethName(device.mac))]);
    await space.route(where, [rtnetlink.makeVeth({ name: vethName(device.mac), mtu, master: index, peer: end })]);
  }
  // Cluster networks have no routers, but the host's physical network may.
  if (where === "ingress" && HAS_V6) await space.set({ pid }, [[`net/ipv6/conf/${end.name}/accept_ra`, "0"]]);
}

/** Uses the last four bytes of the MAC, which are the IPv4 address. */
function vethName(mac: string): string {
  return `${VETH}${mac.split(":").slice(2).join("")}`;
}

export async function addressesIn(space: NamespaceClient, pid: number): Promise<readonly rtnetlink.LinkAddress[]> {
  const families = [rtnetlink.AF.INET, rtnetlink.AF.INET6];
  const lists = families.map((family) => space.list({ pid }, rtnetlink.dumpAddresses(family)));
  return (await Promise.all(lists)).flatMap(rtnetlink.addressesOf);
}

/** Inside a container, the number of an interface's own routing table, which is also the priority of its rule. */
export function interfaceTable(index: number): number {
  return 1_000 + index;
}
