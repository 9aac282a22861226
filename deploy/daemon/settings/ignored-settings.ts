// Finds the daemon's address settings that have no effect, because the node keeps the addresses with which it entered
// its cluster. Pure.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { HostAddress } from "../addresses/address-choice.ts";
import { chooseAdvertiseAddr, joinHostPort, splitHostPort } from "../addresses/addresses.ts";
import type { NodeAddresses } from "../addresses/config.ts";
import type { DaemonOptions } from "./options.ts";

/** Returns a warning for each such setting. */
export function ignoredSettings(
  options: Pick<DaemonOptions, "listenAddr" | "isListenAddrSet" | "advertiseAddr">,
  stored: NodeAddresses,
  addresses: readonly HostAddress[],
): readonly string[] {
  const { port } = splitHostPort(stored.advertiseAddr, { flag: "--advertise-addr" });
  const settings = [
    {
      flag: "--listen-addr",
      given: options.isListenAddrSet ? options.listenAddr : "",
      actual: stored.listenAddr,
      resolve: (text: string): string => joinHostPort(splitHostPort(text, { flag: "--listen-addr" })),
    },
    {
      flag: "--advertise-addr",
      given: options.advertiseAddr,
      actual: stored.advertiseAddr,
      resolve: (wanted: string): string => chooseAdvertiseAddr({ wanted, listenPort: port, addresses }),
    },
  ];
  return settings
    .filter(({ given, actual, resolve }) => given !== "" && resolvedOrUndefined(given, resolve) !== actual)
    .map(
      ({ flag, given, actual }) =>
        `ignoring ${flag} ${given}: this node entered its cluster with ${actual}; to change the address, leave the cluster and join again`,
    );
}

/** An invalid setting is ignored too, and must not stop a daemon that does not need it. */
function resolvedOrUndefined(text: string, resolve: (text: string) => string): string | undefined {
  try {
    return resolve(text);
  } catch (error) {
    if (isSwarmError(error)) return undefined;
    throw error;
  }
}
