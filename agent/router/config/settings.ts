// The part of the configuration that only a reload can change.

import { printCidr } from "../../../proto/base/ip.ts";
import type { RouterConfig } from "../../../proto/gen/route-specs.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import type { DashboardBackend } from "./dashboard.ts";
import { checkedPort, checkedRange } from "./tokens.ts";

export interface Ports {
  readonly httpPort: number;
  readonly httpsPort: number;
}

export interface Settings extends Ports {
  readonly addresses: readonly string[];
  readonly trustedProxies: readonly string[];
  readonly proxyProtocol: boolean;
  readonly accessLog: boolean;
  readonly confinement: readonly string[];
  /** Undefined without a route for the dashboard. */
  readonly dashboard?: DashboardBackend | undefined;
}

/** Throws UnsafeEntry. */
export function settingsOf(
  config: RouterConfig | undefined,
  host: Pick<Settings, "addresses" | "confinement" | "dashboard">,
): Settings {
  const { httpPort, httpsPort } = routerPorts(config);
  return {
    ...host,
    httpPort: checkedPort(httpPort),
    httpsPort: checkedPort(httpsPort),
    trustedProxies: (config?.trustedProxies ?? []).map((text) => printCidr(checkedRange(text))),
    proxyProtocol: config?.proxyProtocol === true,
    accessLog: config?.accessLog === true,
  };
}
