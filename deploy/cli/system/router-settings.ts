// Formats the router settings for `tsswarm info`. A cluster that never set any shows none.

import { NS_PER_MS, printDuration } from "../../../proto/base/units.ts";
import type { RouterConfig } from "../../../proto/gen/route-specs.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { redirectsOf } from "../../../proto/model/routes/routes.ts";
import { printRoute } from "../../../proto/model/routes/text.ts";
import type { Section } from "../../client/describe/pretty.ts";

export function routerSections(config: RouterConfig | undefined): readonly Section[] {
  if (config === undefined) return [];
  const { httpPort, httpsPort } = routerPorts(config);
  const lines: readonly Section[] = [
    ["Constraints", config.constraints],
    ["HTTP Port", String(httpPort)],
    ["HTTPS Port", String(httpsPort)],
    ["Trusted Proxies", config.trustedProxies],
    ["PROXY Protocol", String(config.proxyProtocol)],
    ["Access Log", String(config.accessLog)],
    ["Drain Delay", printDuration(config.drainDelayMs)],
    ["Dashboard", config.dashboard?.hosts ?? []],
    ["Redirects", redirectsOf(config).map(printRoute)],
  ];
  return [["Routers", lines]];
}

export function routerJson(config: RouterConfig | undefined): Record<string, unknown> {
  if (config === undefined) return {};
  const { httpPort, httpsPort } = routerPorts(config);
  return {
    Routers: {
      Constraints: config.constraints,
      HTTPPort: httpPort,
      HTTPSPort: httpsPort,
      TrustedProxies: config.trustedProxies,
      ProxyProtocol: config.proxyProtocol,
      AccessLog: config.accessLog,
      DrainDelay: config.drainDelayMs * NS_PER_MS,
      Dashboard: config.dashboard?.hosts ?? [],
      ...(config.redirects && { Redirects: redirectsOf(config).map(printRoute) }),
    },
  };
}
