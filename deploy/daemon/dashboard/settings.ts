// The names under which a manager serves its dashboard.

import { hostname } from "node:os";
import type { Settings } from "../../dashboard/team/messages.ts";
import { joinHostPort } from "../addresses.ts";
import type { DashboardOptions } from "./options.ts";

const ALL_ADDRESSES = ["", "0.0.0.0", "::"];

/** `ownHosts` starts with the advertised address. */
export function settingsOf({ addr, origin }: DashboardOptions, ownHosts: readonly string[]): Settings {
  const hosts = ALL_ADDRESSES.includes(addr.host) ? ownHosts : [addr.host, ...ownHosts];
  const own = hosts.flatMap((host) => URL.parse(`https://${joinHostPort({ ...addr, host })}`)?.origin ?? []);
  return { listen: addr, origins: origin === undefined ? [...new Set(own)] : [origin], cluster: hostname() };
}

/** The names that the certificate needs. */
export function hostsOf({ origins }: Settings): readonly string[] {
  return origins.map((origin) => new URL(origin).hostname.replace(/^\[|\]$/g, ""));
}
