// The names under which a manager serves its dashboard.

import { hostname } from "node:os";
import { DASHBOARD_MANAGER_PATH } from "../../../proto/model/routes/dashboard.ts";
import type { Settings } from "../../dashboard/team/messages.ts";
import { joinHostPort } from "../addresses/addresses.ts";
import type { DashboardOptions } from "./options.ts";

const ALL_ADDRESSES = ["", "0.0.0.0", "::"];

export interface SettingSources {
  /** Undefined without --dashboard-addr. */
  readonly flags: DashboardOptions | undefined;
  /** Starts with the advertised address. */
  readonly ownHosts: readonly string[];
  readonly routeOrigins: readonly string[];
  readonly nodeId: string;
}

/** Undefined if the dashboard is off. Links use --dashboard-url, else the route, else the manager's address. */
export function settingsOf({ flags, nodeId, ownHosts, routeOrigins }: SettingSources): Settings | undefined {
  const origins = flags === undefined ? [] : listenerOrigins(flags, ownHosts);
  const [route] = routeOrigins;
  if (flags === undefined && route === undefined) return undefined;
  const usesRoute = route !== undefined && flags?.origin === undefined;
  const managerPath = DASHBOARD_MANAGER_PATH + nodeId;
  const entry = usesRoute ? route + managerPath : `${origins[0] ?? ""}/`;
  return { listen: flags?.addr, origins, routeOrigins, managerPath, entry, cluster: hostname() };
}

function listenerOrigins({ addr, origin }: DashboardOptions, ownHosts: readonly string[]): readonly string[] {
  if (origin !== undefined) return [origin];
  const hosts = ALL_ADDRESSES.includes(addr.host) ? ownHosts : [addr.host, ...ownHosts];
  return [...new Set(hosts.flatMap((host) => URL.parse(`https://${joinHostPort({ ...addr, host })}`)?.origin ?? []))];
}

/** The names that the certificate needs. */
export function hostsOf({ origins }: Settings): readonly string[] {
  return origins.map((origin) => new URL(origin).hostname.replace(/^\[|\]$/g, ""));
}
