// The host's IPv6 settings: whether IPv6 is enabled, and keeping router advertisements working.

import { readdir } from "node:fs/promises";
import { readSysctl, writeSysctl } from "../sysctl.ts";

const CONF = "net/ipv6/conf";

/** The sysctl is missing on a kernel built without IPv6. */
export async function isIpv6Enabled(): Promise<boolean> {
  return (await readSysctl(`${CONF}/all/disable_ipv6`)) === "0";
}

/**
 * A host that forwards IPv6 ignores router advertisements unless accept_ra is 2, so call this before enabling
 * forwarding. Callers then disable accept_ra on the interfaces that face containers.
 */
export async function keepAcceptingRouterAdvertisements(): Promise<void> {
  if ((await readSysctl(`${CONF}/all/forwarding`)) !== "0") return;
  for (const device of await readdir(`/proc/sys/${CONF}`)) {
    if (device === "all") continue;
    const setting = `${CONF}/${device}/accept_ra`;
    if ((await readSysctl(setting)) === "1") await writeSysctl(setting, "2");
  }
}
