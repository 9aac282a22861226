// Keeps requests away from addresses that only the node itself can reach. The rule applies
// to the address that is dialed, so neither a redirect nor a name that changes its answer gets past it.

import { lookup } from "node:dns/promises";
import { BlockList, type LookupFunction, isIP, isIPv6 } from "node:net";
import { METADATA_SUBNETS } from "../../../proto/model/network/metadata.ts";

export interface AddressRule {
  /** Returns true for an IP address that must not be dialed. */
  (address: string): boolean;
  /** Ends the error message: who may reach the address, or how to allow it. */
  readonly advice?: string;
  /** Names that go to a proxy are not looked up first, which is slow on a host that has no DNS of its own. */
  readonly trustsProxy?: boolean;
}

/** Returns the IP addresses of a name. */
export type Resolver = (host: string) => Promise<readonly string[]>;

/** The error code for an address that a rule forbids. */
export const FORBIDDEN_ADDRESS = "FORBIDDEN_ADDRESS";

export const systemResolver: Resolver = async (host) =>
  (await lookup(host, { all: true })).map(({ address }) => address);

const NODE_LOCAL = new BlockList();
// Linux connects the unspecified address to the host itself. These also match as IPv4-mapped IPv6 addresses.
NODE_LOCAL.addSubnet("0.0.0.0", 8);
NODE_LOCAL.addSubnet("127.0.0.0", 8);
NODE_LOCAL.addSubnet("::", 127, "ipv6");
NODE_LOCAL.addSubnet("fe80::", 10, "ipv6");
for (const [address = "", prefix] of METADATA_SUBNETS.map((subnet) => subnet.split("/")))
  NODE_LOCAL.addSubnet(address, Number(prefix), isIPv6(address) ? "ipv6" : "ipv4");

/** Whether the address is a loopback, unspecified or link-local one, or that of a cloud's metadata service. */
export function isNodeLocal(address: string): boolean {
  const [bare = ""] = address.split("%", 1);
  return isIP(bare) === 0 || NODE_LOCAL.check(bare, isIPv6(bare) ? "ipv6" : "ipv4");
}

export class ForbiddenAddress extends Error {
  readonly code: string = FORBIDDEN_ADDRESS;

  constructor(host: string, { advice = "which only admins may reach" }: AddressRule) {
    super(`${host} is a loopback or link-local address of the node, ${advice}`);
  }
}

/** Resolves a name or an IP address. Throws ForbiddenAddress if any of its addresses is forbidden. */
async function permittedAddresses(host: string, forbids: AddressRule, resolve: Resolver): Promise<readonly string[]> {
  const addresses = await resolve(host);
  if (addresses.some((address) => forbids(address))) throw new ForbiddenAddress(host, forbids);
  return addresses;
}

/** The `lookup` option for a direct connection. Node does not call it for an IP address, so also call `checkHost`. */
export function guardedLookup(forbids: AddressRule, resolve: Resolver = systemResolver): LookupFunction {
  return (host, { all }, done) => {
    permittedAddresses(host, forbids, resolve).then(
      (addresses) => {
        const found = addresses.map((address) => ({ address, family: isIP(address) }));
        if (all === true) done(null, found);
        else done(null, found[0]?.address ?? "", found[0]?.family);
      },
      (error: unknown) => done(error as Error, ""),
    );
  };
}

/**
 * Throws ForbiddenAddress for a forbidden IP address. A proxy resolves names itself, so before it gets one, the name is
 * checked as far as this node can resolve it.
 */
export async function checkHost(
  host: string,
  {
    forbids,
    isProxied,
    resolve = systemResolver,
  }: { readonly forbids: AddressRule; readonly isProxied: boolean; readonly resolve?: Resolver },
): Promise<void> {
  if (isIP(host) !== 0) {
    if (forbids(host)) throw new ForbiddenAddress(host, forbids);
  } else if (isProxied && forbids.trustsProxy !== true)
    await permittedAddresses(host, forbids, resolve).catch((error: unknown) => {
      if (error instanceof ForbiddenAddress) throw error;
    });
}
