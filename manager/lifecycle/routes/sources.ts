// Checks that routes can get the certificates that they need, and warns about routes that nobody would serve as
// expected.

import { equalValues } from "../../../proto/base/equal.ts";
import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { CertificateStatus_State } from "../../../proto/gen/routes.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { certificateSource } from "../../../proto/model/routes/certificates.ts";
import { DEFAULT_HOST, isWildcard, wildcardOf } from "../../../proto/model/routes/hosts.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { acmeOf } from "../../mechanisms/routing/certificates/origin.ts";
import { checkOwnCertificate, ownWarning, readOwn } from "../../mechanisms/routing/certificates/own.ts";
import { wildcardAbove } from "../../mechanisms/routing/certificates/sharing.ts";
import { certificateStatus, whyNoAcme } from "../../mechanisms/routing/certificates/status.ts";
import { routerConfigOf } from "../../mechanisms/routing/entries.ts";
import { loginNeedsHttps, mayAskInClear } from "../../mechanisms/routing/protection/plain-logins.ts";
import { resourceProblem } from "../../mechanisms/routing/resources.ts";
import { isRouter } from "../../mechanisms/routing/stored-routes.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { claimsOn } from "../../mechanisms/routing/claims.ts";

const HOSTS_SHOWN_MAX = 5;

/** The routes of one service, or of the cluster, whose ID is empty. */
export interface Routed {
  readonly id: string;
  readonly routes: readonly RouteConfig[];
}

/**
 * Throws InvalidArgument. Routes that are as in `before` are not checked, so that a certificate's trouble does not
 * block other updates.
 */
export function checkSources(view: ReadTx, routed: Routed, before: readonly RouteConfig[]): void {
  for (const route of routed.routes) {
    if (!before.some((had) => equalValues(had, route))) checkLoginPage(view, route);
    const same = before.filter((had) => equalValues(certificateSettings(had), certificateSettings(route)));
    const needsHttps = (each: RouteConfig): boolean => loginNeedsHttps(view, routed.id, each);
    if (same.some((had) => needsHttps(had) || !needsHttps(route))) continue;
    if (route.tls === RouteConfig_Tls.SECRET && same.length === 0) checkOwnCertificate(view, route);
    const problem = sourceProblem(view, routed, route);
    if (problem !== undefined) throw fieldError("routes", `invalid route ${routeName(route)}: ${problem}`);
  }
}

/** Routers do not serve the login page of an HTTPS route over plain HTTP. */
function checkLoginPage(view: ReadTx, route: RouteConfig): void {
  const auth = route.tls === RouteConfig_Tls.NONE ? undefined : route.options?.forwardAuth;
  const service = auth && liveServiceNamed(view, auth.service);
  if (service === undefined) return;
  const routed = { id: service.id, routes: routesOf(service.spec) };
  const host = routed.routes
    .flatMap((each) => (each.port !== auth?.port || mayAskInClear(view, service.id, each) ? [] : each.hosts))
    .find((each) => !hasSourceOrWildcard(view, routed, each));
  if (host !== undefined)
    throw fieldError(
      "routes",
      `invalid route ${routeName(route)}: its login page needs a certificate for ${host}: first add cert=SECRET, tls=internal or tls=none to that route of service ${service.spec.name}`,
    );
}

/** Why a route that needs a certificate has no source for it. */
export function sourceProblem(view: ReadTx, routed: Routed, route: RouteConfig): string | undefined {
  const hasLogin = loginNeedsHttps(view, routed.id, route);
  if (hasLogin && route.http === RouteConfig_Http.ALLOW)
    return "http=allow would ask for its login over plain HTTP: remove it, or use tls=none if the network is private";
  if (route.tls === RouteConfig_Tls.ACME) return route.hosts.flatMap((host) => whyNoAcme(view, host) ?? [])[0];
  if (route.http !== RouteConfig_Http.REDIRECT && !hasLogin) return undefined;
  const isDashboard = routerConfigOf(view).dashboard === route;
  const host = route.hosts.find((each) => !(isDashboard ? hasSource : hasSourceOrWildcard)(view, routed, each));
  if (host === undefined) return undefined;
  const fix = host === DEFAULT_HOST ? "add cert=SECRET" : "set up ACME, or add cert=SECRET or tls=internal";
  if (route.http !== RouteConfig_Http.REDIRECT)
    return `its login needs a certificate for ${host}: ${fix} to the route; to ask for it over plain HTTP, add tls=none`;
  return `${isDashboard ? "the dashboard" : "http=redirect"} needs a certificate for ${host}: ${fix} to the route`;
}

export function routeWarnings(view: ReadTx, spec: NormalizedServiceSpec): readonly WarningText[] {
  const routes = routesOf(spec);
  if (routes.length === 0) return [];
  const routed = { id: liveServiceNamed(view, spec.name)?.id ?? "", routes };
  const plain = routes
    .filter(({ tls }) => tls === RouteConfig_Tls.AUTO)
    .flatMap((route) => route.hosts.map((host) => certificateStatus(view, route, host, 0)))
    .filter(({ host, state }) => state === CertificateStatus_State.NONE && !hasSourceOrWildcard(view, routed, host));
  const warnings = [...Map.groupBy(plain, ({ message }) => message)].map(([message, statuses]) => {
    const hosts = shortList([...new Set(statuses.map(({ host }) => host))], HOSTS_SHOWN_MAX);
    return asWarning(
      "route-plain-http",
      `only plain HTTP is served for ${hosts}; ${message} (tls=none silences this warning)`,
    );
  });
  warnings.push(
    ...new Set(
      routes.flatMap((route) => resourceProblem(view, route) ?? []).map((text) => asWarning("route-not-served", text)),
    ),
  );
  const own = routes.filter(({ tls }) => tls === RouteConfig_Tls.SECRET);
  warnings.push(...new Set(own.flatMap((route) => ownWarning(route, readOwn(view, route)) ?? [])));
  const { constraints } = routerConfigOf(view);
  if (constraints.length === 0 || view.nodes.all().some((node) => isRouter(node, constraints))) return warnings;
  return [
    ...warnings,
    asWarning(
      "route-not-served",
      `no node matches the router constraints (${constraints.join(", ")}), so no route is served`,
    ),
  ];
}

function hasSourceOrWildcard(view: ReadTx, routed: Routed, host: string): boolean {
  const stored = wildcardAbove(view, host);
  const mayShare = stored === undefined ? isWildcard(wildcardOf(host)) : stored.shareable === true;
  return hasSource(view, routed, host) || (mayShare && hasSource(view, routed, wildcardOf(host)));
}

function hasSource(view: ReadTx, { id, routes }: Routed, host: string): boolean {
  const acme = acmeOf(view);
  const others = claimsOn(view, host).flatMap(({ route, service }) => (service?.id === id ? [] : [route]));
  return [...routes.filter(({ hosts }) => hosts.includes(host)), ...others].some(
    (route) => certificateSource(route, host, acme) !== RouteConfig_Tls.NONE,
  );
}

function certificateSettings({ certSecret, hosts, http, keySecret, tls }: RouteConfig): object {
  return { certSecret, hosts, http, keySecret, tls };
}
