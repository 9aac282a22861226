// Determines this node's addresses from the user's request and the host's interfaces.

import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { type AddressChoice, candidatesOf, chooseAmong, withoutLocalBridges } from "./address-choice.ts";
import { chooseAdvertiseAddr, chooseDataPathAddr, joinHostPort, splitHostPort } from "./addresses.ts";
import { type NodeAddresses, readAddresses, writeAddresses } from "./config.ts";
import type { DaemonContext } from "../components.ts";
import { type HostNetwork, checkAdvertisedAddress } from "./address-change.ts";
import { defaultInterface, sourceAddressFor } from "./host-routes.ts";
import { ignoredSettings } from "../settings/ignored-settings.ts";

export const UNSET_ADDRESSES: NodeAddresses = { listenAddr: "", advertiseAddr: "", dataPathAddr: "" };
/** Interfaces created by tsswarm. Other nodes cannot use their addresses. */
const OWN_INTERFACE = /^ts(swarm|m)\d+$/;
/** How many of the managers to join are looked up in the routes. */
const MANAGERS_MAX = 9;

/**
 * Chooses the addresses for a node that enters a cluster. Empty fields of `wanted` come from the daemon's flags or are
 * detected. `managers` holds the host:port of those that it joins. `note` explains a choice among several addresses,
 * and is otherwise empty. Throws if the addresses are invalid.
 */
export async function newAddresses(
  { logger, options }: Pick<DaemonContext, "logger" | "options">,
  wanted: NodeAddresses,
  managers: readonly string[] = [],
): Promise<{ readonly addresses: NodeAddresses; readonly note: string }> {
  const listen = splitHostPort(wanted.listenAddr || options.listenAddr, { flag: "--listen-addr" });
  const addresses = hostNetworks();
  const given = wanted.advertiseAddr || options.advertiseAddr;
  const choice = given === "" ? await chooseByRoute(addresses, { listenHost: listen.host, managers }) : undefined;
  const advertiseAddr = chooseAdvertiseAddr({ wanted: choice?.address ?? given, listenPort: listen.port, addresses });
  const dataPathAddr = chooseDataPathAddr({ wanted: wanted.dataPathAddr, addresses });
  if (choice !== undefined) logger.info("chose an address to advertise", { addr: advertiseAddr, why: choice.note });
  // With the interface recorded, the node stays on its network if that interface is late after a reboot.
  const askedAddr = choice?.interfaceName ?? given;
  return {
    addresses: { listenAddr: joinHostPort(listen), advertiseAddr, dataPathAddr, askedAddr },
    note: choice?.note ?? "",
  };
}

/** Returns undefined if there is nothing to choose, or no route to decide it. */
async function chooseByRoute(
  addresses: readonly HostNetwork[],
  { listenHost, managers }: { readonly listenHost: string; readonly managers: readonly string[] },
): Promise<AddressChoice | undefined> {
  const candidates = candidatesOf(addresses);
  if (candidates.length < 2) return undefined;
  const family = candidates.some(({ address }) => isIPv6(address)) ? "v6" : "v4";
  const sources = await Promise.all(
    managers
      .slice(0, MANAGERS_MAX)
      .map((addr) => sourceAddressFor(splitHostPort(addr, { flag: "manager address" }), family)),
  );
  const toManager = sources.find((source) => source !== undefined);
  return chooseAmong(candidates, { listenHost, toManager, defaultInterface: await defaultInterface(family) });
}

/** Returns the stored addresses, updated if the host's address has changed. `dir` is `<state>/node`. */
export async function currentAddresses(
  dir: string,
  { logger, options }: Pick<DaemonContext, "logger" | "options">,
): Promise<NodeAddresses> {
  const known = await readAddresses(dir);
  if (known === null) return (await newAddresses({ logger, options }, UNSET_ADDRESSES)).addresses;
  const followed = checkAdvertisedAddress(known, { flag: options.advertiseAddr, addresses: hostNetworks() });
  if (followed.kind === "foreign") logger.warn(followed.advice);
  if (followed.kind !== "moved") {
    for (const warning of ignoredSettings(options, known, hostNetworks())) logger.warn(warning);
    return known;
  }
  const { advertiseAddr } = followed.addresses;
  logger.warn("this host's address has changed", { before: known.advertiseAddr, now: advertiseAddr });
  await writeAddresses(dir, followed.addresses);
  return followed.addresses;
}

/** Returns the addresses that connections to other hosts may come from, sorted. */
export function hostAddrs(): readonly string[] {
  return withoutLocalBridges(hostNetworks())
    .map(({ address }) => address)
    .sort();
}

export function hostNetworks(): readonly HostNetwork[] {
  return Object.entries(networkInterfaces()).flatMap(([interfaceName, list = []]) =>
    list
      .filter((each) => !each.internal && !each.address.startsWith("fe80:") && !OWN_INTERFACE.test(interfaceName))
      .map(({ address, cidr }) => ({ interfaceName, address, cidr: cidr ?? address })),
  );
}
