// The --router-* flags of `swarm init` and `swarm update`, and --dashboard-route.

import type { Command } from "commander";
import { equalValues } from "../../../proto/base/equal.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { type RouteConfig, RouterConfig } from "../../../proto/gen/route-specs.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { redirectsOf, routeName } from "../../../proto/model/routes/routes.ts";
import { findSite, parseDashboardRoute, parseRoute, parseRouteName } from "../../../proto/model/routes/text.ts";
import { parseRange } from "../../../proto/model/routes/validate.ts";
import { parseConstraint } from "../../../proto/model/service/constraint.ts";
import { retry } from "../../client/follow.ts";
import { untilApplied } from "../../client/operations/route/wait.ts";
import { fetchRouting } from "../../client/queries/routes.ts";
import { type Context, warn } from "../context.ts";
import { addSwitch, parseIntegerFlag, validatedBy } from "../options.ts";
import { printing } from "../progress.ts";
import { changedList, constraintKey, each } from "./list-flags.ts";

export interface RouterOptions {
  readonly routerConstraintAdd?: readonly string[];
  readonly routerConstraintRm?: readonly string[];
  readonly routerHttpPort?: string;
  readonly routerHttpsPort?: string;
  readonly routerTrustedProxyAdd?: readonly string[];
  readonly routerTrustedProxyRm?: readonly string[];
  readonly routerProxyProtocol?: boolean;
  readonly routerAccessLog?: boolean;
  readonly routerBehindFirewall?: boolean;
  readonly routerDrainDelay?: string;
  readonly routerRedirectAdd?: readonly string[];
  readonly routerRedirectRm?: readonly string[];
  readonly dashboardRoute?: string;
}

export function addRouterFlags(command: Command): Command {
  addSwitch(command, { flag: "--router-access-log", help: "Log every routed request" });
  addSwitch(command, { flag: "--router-behind-firewall", help: "Do not open the routers' ports in ufw or firewalld" });
  addSwitch(command, {
    flag: "--router-proxy-protocol",
    help: "Expect the PROXY protocol on connections from trusted proxies",
  });
  return command
    .option("--router-constraint-add <list>", "Answer for routes only on nodes that match", each(parseConstraint))
    .option("--router-constraint-rm <list>", "Remove a router constraint", each(parseConstraint))
    .option(
      "--router-drain-delay <duration>",
      "Time that a router's health URL fails before a drain or shutdown (default 0s)",
      validatedBy(parseDuration),
    )
    .option("--router-http-port <port>", "Port on which routers serve HTTP (default 80)", validatedBy(port))
    .option("--router-https-port <port>", "Port on which routers serve HTTPS (default 443)", validatedBy(port))
    .option(
      "--router-trusted-proxy-add <list>",
      "Trust the forwarded headers from an address or subnet",
      each(parseRange),
    )
    .option("--router-trusted-proxy-rm <list>", "Remove a trusted proxy", each(parseRange));
}

/** Not for `swarm init`, because the routes need a certificate source first. */
export function addClusterRouteFlags(command: Command): Command {
  return command
    .option(
      "--dashboard-route <route>",
      'Serve the team dashboard through the routers (HOST[,tls=internal][,cert=SECRET][,allow=CIDR], or "none")',
      validatedBy(dashboardOf),
    )
    .option(
      "--router-redirect-add <route>",
      "Add or update a redirect that needs no service (HOST[/PATH],redirect=URL[,OPTION...])",
      each(parseRoute),
    )
    .option("--router-redirect-rm <route>", "Remove a redirect by its first host and its path", each(parseRouteName));
}

/** Only these flags. Undefined if there are none. */
export function routerFlagsOf(options: RouterOptions): RouterOptions | undefined {
  const given = Object.entries(options).filter(([key]) => key.startsWith("router") || key === "dashboardRoute");
  return given.length === 0 ? undefined : Object.fromEntries(given);
}

/** Default ports are stored as 0, so that undoing every flag removes the settings. Throws InvalidArgument. */
export function changedRouter(stored: RouterConfig | undefined, options: RouterOptions): RouterConfig | undefined {
  if (routerFlagsOf(options) === undefined) return stored;
  const before = stored ?? RouterConfig.create();
  const { dashboardRoute, routerDrainDelay, routerHttpPort, routerHttpsPort } = options;
  const defaults = routerPorts(undefined);
  const portOf = (text: string | undefined, key: keyof typeof defaults): number =>
    text === undefined ? before[key] : port(text) === defaults[key] ? 0 : port(text);
  const after = {
    ...before,
    constraints: changedList(before.constraints, {
      noun: "router constraint",
      add: options.routerConstraintAdd,
      remove: options.routerConstraintRm,
      keyOf: constraintKey,
    }),
    trustedProxies: changedList(before.trustedProxies, {
      noun: "trusted proxy",
      add: options.routerTrustedProxyAdd?.map(parseRange),
      remove: options.routerTrustedProxyRm,
      keyOf: parseRange,
    }),
    httpPort: portOf(routerHttpPort, "httpPort"),
    httpsPort: portOf(routerHttpsPort, "httpsPort"),
    dashboard: dashboardRoute === undefined ? before.dashboard : dashboardOf(dashboardRoute),
    redirects: changedRedirects(before, options),
    proxyProtocol: options.routerProxyProtocol ?? before.proxyProtocol,
    accessLog: options.routerAccessLog ?? before.accessLog,
    behindFirewall: options.routerBehindFirewall ?? before.behindFirewall,
    drainDelayMs: routerDrainDelay === undefined ? before.drainDelayMs : parseDuration(routerDrainDelay),
  };
  return equalValues(after, before) ? stored : after;
}

/** Waits for the routers, if the cluster has routes. Throws FailedPrecondition if one cannot use the new settings. */
export async function untilRouterFlagsApplied(context: Context, options: RouterOptions): Promise<void> {
  if (routerFlagsOf(options) === undefined) return;
  const { routers, sites } = await retry(context, () => fetchRouting(context, []));
  if (routers.length === 0)
    warn(
      context,
      asWarning("route-not-served", "WARNING: no node matches the router constraints, so no route is served"),
    );
  else if (sites[0] !== undefined)
    await untilApplied(context, { serviceIds: [sites[0].route.serviceId] }, printing(context));
}

function changedRedirects(before: RouterConfig, options: RouterOptions): RouterConfig["redirects"] {
  const { routerRedirectAdd: add = [], routerRedirectRm: remove = [] } = options;
  if (add.length + remove.length === 0) return before.redirects;
  const routes = new Map(redirectsOf(before).map((route) => [routeName(route), route]));
  for (const ref of remove)
    if (!routes.delete(findSite(ref, [...routes.keys()], (name) => [name]) ?? ""))
      throw invalid(`there is no redirect ${ref}: \`tsswarm info\` lists the current ones`);
  for (const route of add.map(parseRoute)) routes.set(routeName(route), route);
  return { routes: [...routes.values()] };
}

function dashboardOf(text: string): RouteConfig | undefined {
  return text === "none" ? undefined : parseDashboardRoute(text);
}

function port(text: string): number {
  return parseIntegerFlag(text, { flag: "the port", min: 1, max: 65_535 });
}
