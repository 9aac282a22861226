// Handles a host address that changed across a restart (DHCP). Compares the advertised address with the current ones,
// and detects it again if the daemon chose it originally. Pure.

import { isIP } from "node:net";
import { errorText } from "../../../proto/base/errors.ts";
import type { HostAddress } from "./address-choice.ts";
import { chooseAdvertiseAddr, describeAddresses, splitHostPort } from "./addresses.ts";
import type { NodeAddresses } from "./config.ts";

/** An address with its prefix length, such as "10.0.0.5/24". */
export interface HostNetwork extends HostAddress {
  readonly cidr: string;
}

export type AddressCheck =
  | { readonly kind: "same" }
  | { readonly kind: "moved"; readonly addresses: NodeAddresses }
  /** The address is not local, but may still be correct, such as that of a NAT router. */
  | { readonly kind: "foreign"; readonly advice: string };

/** `flag` is the daemon's --advertise-addr, or empty. */
export function checkAdvertisedAddress(
  known: NodeAddresses,
  local: { readonly flag: string; readonly addresses: readonly HostNetwork[] },
): AddressCheck {
  const { addresses, flag } = local;
  const { host, port } = splitHostPort(known.advertiseAddr, { flag: "--advertise-addr" });
  if (isIP(host) === 0 || addresses.some(({ address }) => address === host)) return { kind: "same" };
  const moved = (wanted: string): AddressCheck => {
    const advertiseAddr = chooseAdvertiseAddr({ wanted, listenPort: port, addresses });
    const dataPathAddr = known.dataPathAddr === host ? splitHostPort(advertiseAddr, { flag }).host : known.dataPathAddr;
    return advertiseAddr === known.advertiseAddr
      ? foreign(known, addresses)
      : { kind: "moved", addresses: { ...known, advertiseAddr, dataPathAddr } };
  };
  try {
    if (flag !== "") return moved(flag);
    if (known.askedAddr !== undefined && isIP(splitHostPort(known.askedAddr, { flag }).host) === 0)
      return moved(known.askedAddr);
  } catch (error) {
    return { kind: "foreign", advice: `${foreign(known, addresses).advice} (${errorText(error)})` };
  }
  return foreign(known, addresses);
}

function foreign(known: NodeAddresses, addresses: readonly HostAddress[]): AddressCheck & { readonly kind: "foreign" } {
  return {
    kind: "foreign",
    advice: `the advertised address ${known.advertiseAddr} is not an address of this host, which has ${describeAddresses(addresses)}: if it is out of date, other nodes cannot reach this one; in that case start the daemon with --advertise-addr ADDRESS`,
  };
}
