// The MAC address that a container gets by default. Pure.

import { parseIpRange } from "../../../proto/base/ip.ts";

/** 02:42 followed by the bytes of the IPv4 address, or empty if there is none. */
export function macOf(addresses: readonly string[]): string {
  const found = addresses.map(parseIpRange).find((range) => range?.bits === 32);
  if (found === undefined) return "";
  const hex = found.address.toString(16).padStart(8, "0");
  return ["02", "42", ...(hex.match(/../g) ?? [])].join(":");
}
