// Validates routes and router settings in their stored form. Managers check every write, and routers check again before
// any of this text reaches HAProxy.

import { invalid } from "../../base/errors.ts";
import { networkOf, parseCidr, parseIpRange, printCidr } from "../../base/ip.ts";
import { printDuration } from "../../base/units.ts";
import {
  type RouteConfig,
  RouteConfig_Http,
  RouteConfig_Protocol,
  RouteConfig_Tls,
  type RouterConfig,
} from "../../gen/route-specs.ts";
import { routerPorts } from "./defaults.ts";
import { DRAIN_TIMEOUT_MS_MAX } from "./drain.ts";
import { DEFAULT_HOST, hostProblem, pathProblem, quoted } from "./hosts.ts";
import { hasLogin, isRedirect, optionFile, redirectsOf, siteNames } from "./routes.ts";
import { OBJECT_NAME, optionsProblem } from "./validate-options.ts";

const HOSTS_MAX = 20;
const REDIRECTS_MAX = 100;
export const RANGES_MAX = 64;
const WAIT_MAX_MS = { "drain-timeout": DRAIN_TIMEOUT_MS_MAX, "the drain delay": 300_000 };

/** Why the route is invalid. Undefined if it is valid. */
export function routeProblem(route: RouteConfig): string | undefined {
  const { drainTimeoutMs = 0, options, path, port, protocol } = route;
  if (!isPort(port) && !isRedirect(route)) return "it needs the port that the tasks listen on, from 1 to 65535";
  if (!isOneOf(protocol, RouteConfig_Protocol)) return "protocol must be http, h2c or https";
  return (
    siteProblem(route) ??
    about("path", path, pathProblem) ??
    waitProblem("drain-timeout", drainTimeoutMs) ??
    (options && optionsProblem(route, options))
  );
}

/** Why the settings are invalid, apart from their constraints. Undefined if they are valid. */
export function routerProblem(config: RouterConfig): string | undefined {
  const { httpPort, httpsPort } = routerPorts(config);
  const { dashboard, drainDelayMs, proxyProtocol, trustedProxies } = config;
  if (!isPort(httpPort) || !isPort(httpsPort)) return "a port must be from 1 to 65535";
  if (httpPort === httpsPort) return `HTTP and HTTPS cannot share port ${httpPort}`;
  if (proxyProtocol && trustedProxies.length === 0)
    return "the PROXY protocol is accepted only from trusted proxies: add one with --router-trusted-proxy-add";
  return (
    rangesProblem(trustedProxies) ??
    waitProblem("the drain delay", drainDelayMs) ??
    (dashboard && dashboardProblem(dashboard)) ??
    redirectsProblem(redirectsOf(config))
  );
}

function redirectsProblem(routes: readonly RouteConfig[]): string | undefined {
  if (routes.length > REDIRECTS_MAX) return `there are ${routes.length} redirects; the maximum is ${REDIRECTS_MAX}`;
  for (const route of routes) {
    if (!isRedirect(route)) return "a route without a service needs redirect=URL";
    if (hasLogin(route) || optionFile(route, "config") !== "")
      return "a redirect without a service cannot have authentication or an error page";
    const problem = routeProblem(route);
    if (problem !== undefined) return problem;
  }
  const repeated = routes.flatMap(siteNames).find((site, index, all) => all.indexOf(site) !== index);
  return repeated === undefined ? undefined : `there are two redirects for ${repeated}: remove one`;
}

/** Why the dashboard's route is invalid. Undefined if it is valid. */
export function dashboardProblem(route: RouteConfig): string | undefined {
  if (route.path !== "") return "the dashboard cannot have a path";
  if (route.options !== undefined) return "the dashboard can have only the options tls, cert, key and allow";
  if (route.hosts.some((host) => host.startsWith("*"))) return "the dashboard cannot have a wildcard host";
  if (route.tls === RouteConfig_Tls.NONE || route.http !== RouteConfig_Http.REDIRECT)
    return "the dashboard is served only over HTTPS";
  return siteProblem(route);
}

/** Returns the stored form of an address or subnet: "10.0.0.7/32", "10.0.0.0/8". Throws InvalidArgument. */
export function parseRange(text: string): string {
  const range = parseIpRange(text);
  if (range === undefined)
    throw invalid(`invalid address ${quoted(text)}: it must be an IP address or a subnet, such as 10.0.0.0/8`);
  return printCidr(networkOf(range));
}

/** Why this is not a subnet in stored form. Undefined if it is one. */
export function rangeProblem(text: string): string | undefined {
  const range = parseCidr(text);
  const isCanonical = range !== undefined && printCidr(networkOf(range)) === text;
  return isCanonical ? undefined : "it must be a subnet in canonical CIDR form, such as 10.0.0.0/8";
}

/** Checks the settings that the dashboard's route has too. */
function siteProblem(route: RouteConfig): string | undefined {
  const { allow, hosts } = route;
  if (hosts.length === 0) return "it needs a host name";
  if (hosts.length > HOSTS_MAX) return `it has ${hosts.length} hosts; the maximum is ${HOSTS_MAX}`;
  if (hosts.includes(DEFAULT_HOST) && hosts.length > 1) return "the default host * needs a route of its own";
  if (hosts.includes(DEFAULT_HOST) && (route.tls === RouteConfig_Tls.ACME || route.tls === RouteConfig_Tls.INTERNAL))
    return "no certificate can be issued for the default host *: use your own with cert=SECRET, or tls=none";
  const repeated = hosts.find((host, index) => hosts.indexOf(host) !== index);
  return (
    firstProblem("host", hosts, hostProblem) ??
    (repeated === undefined ? undefined : `it has host ${repeated} twice`) ??
    rangesProblem(allow) ??
    tlsProblem(route)
  );
}

function tlsProblem({ certSecret, http, keySecret, tls }: RouteConfig): string | undefined {
  if (!isOneOf(tls, RouteConfig_Tls)) return "tls must be auto, none, acme or internal";
  if (!isOneOf(http, RouteConfig_Http)) return "http must be auto, redirect or allow";
  const secrets = [certSecret, keySecret].filter((name) => name !== "");
  if (tls !== RouteConfig_Tls.SECRET && secrets.length > 0) return "cert and key cannot be combined with tls";
  if (tls === RouteConfig_Tls.SECRET && certSecret === "")
    return "it needs cert, the secret that holds the certificate";
  if (tls === RouteConfig_Tls.NONE && http === RouteConfig_Http.REDIRECT)
    return "http=redirect needs a certificate, so it cannot be combined with tls=none";
  return firstProblem("secret", secrets, (name) => (OBJECT_NAME.test(name) ? undefined : "it must be a secret's name"));
}

function rangesProblem(ranges: readonly string[]): string | undefined {
  if (ranges.length > RANGES_MAX) return `it has ${ranges.length} addresses; the maximum is ${RANGES_MAX}`;
  return firstProblem("address", ranges, rangeProblem);
}

function waitProblem(name: keyof typeof WAIT_MAX_MS, ms: number): string | undefined {
  const isValid = Number.isSafeInteger(ms) && ms >= 0 && ms <= WAIT_MAX_MS[name];
  return isValid ? undefined : `${name} must be from 0s to ${printDuration(WAIT_MAX_MS[name])}`;
}

type Check = (text: string) => string | undefined;

function firstProblem(noun: string, texts: readonly string[], check: Check): string | undefined {
  return texts.map((text) => about(noun, text, check)).find((problem) => problem !== undefined);
}

function about(noun: string, text: string, check: Check): string | undefined {
  const problem = check(text);
  return problem === undefined ? undefined : `invalid ${noun} ${quoted(text)}: ${problem}`;
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535;
}

function isOneOf(value: number, values: Readonly<Record<string, number>>): boolean {
  return value >= 0 && Object.values(values).includes(value);
}
