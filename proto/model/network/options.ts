// The driver options of networks: which take effect, and which would promise a protection that is missing. All others
// are stored and ignored.

import { type WarningText, asWarning } from "../../base/warning.ts";
import type { IpamOptions, NetworkSpec } from "../../gen/specs.ts";
import {
  BRIDGE_DRIVER,
  DATAPATH_OPTION,
  ENCRYPTED_OPTION,
  MACVLAN_DRIVER,
  MTU_OPTION,
  OVERLAY_DRIVER,
  PARENT_OPTION,
} from "./driver.ts";

/** Followed by "_ipv4" or "_ipv6". */
export const GATEWAY_MODE_OPTION = "com.docker.network.bridge.gateway_mode";

/** Matches KEY=VALUE. Docker applies each of these only with its own driver. */
const RESTRICTIONS: ReadonlyMap<string, RegExp> = new Map([
  [BRIDGE_DRIVER, /\.enable_icc=(f|false|0)$|\.host_binding_ipv4=(?!0\.0\.0\.0$)|\.gateway_mode_ipv[46]=isolated$/i],
  [MACVLAN_DRIVER, /^macvlan_mode=(private|vepa)$/],
]);

/** For a cluster network. */
export function effectiveOptions(driver: string): readonly string[] {
  if (driver === OVERLAY_DRIVER) return [MTU_OPTION, DATAPATH_OPTION, ENCRYPTED_OPTION];
  return driver === MACVLAN_DRIVER ? [MTU_OPTION, PARENT_OPTION] : [MTU_OPTION];
}

export function withEffectiveOptions(spec: NetworkSpec): NetworkSpec {
  const options = Object.entries(spec.options).filter(([key]) => effectiveOptions(spec.driver).includes(key));
  return { ...spec, options: Object.fromEntries(options), ipamOptions: undefined };
}

/** Omits an empty map, which would prevent a downgrade of the cluster. */
export function ipamOptionsOf(values: IpamOptions["values"]): IpamOptions | undefined {
  return Object.keys(values).length === 0 ? undefined : { values };
}

export function ipamOptionWarnings(options: IpamOptions | undefined): readonly WarningText[] {
  return Object.keys(options?.values ?? {}).length === 0
    ? []
    : [asWarning("network-setting-ignored", "IPAM options have no effect: there are no IPAM drivers")];
}

/** Returns why the option is unsafe to ignore, or undefined. */
export function missingProtection(driver: string, [key, value]: readonly [string, string]): string | undefined {
  if (key === ENCRYPTED_OPTION && driver !== OVERLAY_DRIVER)
    return `only overlay networks can be encrypted: remove the option encrypted from this ${driver} network`;
  return RESTRICTIONS.get(driver)?.test(`${key}=${value}`) === true
    ? `the option ${key} is not supported: remove it to run without that protection`
    : undefined;
}

/** Names the settings of a valid local network that have no effect. */
export function localNetworkWarnings({ ipam, ipamOptions, ipv6, options }: NetworkSpec): readonly WarningText[] {
  return [
    ...Object.entries(options)
      .filter(([key, value]) => key.startsWith(GATEWAY_MODE_OPTION) && value !== "nat")
      .map(([key, value]) =>
        asWarning("network-setting-ignored", `option ${key}=${value} has no effect: the gateway mode is "nat"`),
      ),
    ...(ENCRYPTED_OPTION in options
      ? [asWarning("network-setting-ignored", "option encrypted has no effect: a local network stays on this host")]
      : []),
    ...ipam
      .filter(({ subnet }) => !ipv6 && subnet.includes(":"))
      .map(({ subnet }) =>
        asWarning(
          "network-setting-ignored",
          `subnet ${subnet} is not used: IPv6 is not enabled on the network (--ipv6)`,
        ),
      ),
    ...ipamOptionWarnings(ipamOptions),
  ];
}
