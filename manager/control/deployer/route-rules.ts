// The allow-list for routes. Every host needs a grant, and so does a secret, config or service of another stack.

import {
  type RouteConfig,
  RouteConfig_Tls,
  type RouteList,
  type RouteOptions,
  type RouteOptions_ForwardAuth,
} from "../../../proto/gen/route-specs.ts";
import { DEFAULT_HOST } from "../../../proto/model/routes/hosts.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import type { FileKindName } from "../../../proto/model/secrets/files.ts";
import { clusterRoutes } from "../../mechanisms/routing/certificates/own.ts";
import { clusterRouteTitle, routedServices } from "../../mechanisms/routing/claims.ts";
import { type NamedFile, usesFile } from "../../mechanisms/routing/files.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Review } from "./review.ts";
import { type Rules, type ServiceScope, applyRules, each, fields } from "./rules.ts";
import { checkSharedHost } from "./shared-hosts.ts";

const ROUTE_RULES: Rules<RouteConfig> = {
  // checkHosts checks these together.
  hosts: "any",
  path: "any",
  tls: "any",
  port: "any",
  protocol: "any",
  http: "any",
  sticky: "any",
  allow: "any",
  drainTimeoutMs: "any",
  certSecret: usable("secret"),
  keySecret: usable("secret"),
  options: fields<RouteOptions>({
    exact: "any",
    stripPrefix: "any",
    redirect: "any",
    requestHeaders: "any",
    responseHeaders: "any",
    hsts: "any",
    compress: "any",
    rateLimit: "any",
    bodyBytesMax: "any",
    // This needs no grant: the deployer could as well remove the route's protection, and the port itself needs one.
    alsoPublished: "any",
    basicAuthSecret: usable("secret"),
    errorPageConfig: usable("config"),
    forwardAuth: fields<RouteOptions_ForwardAuth>({
      service: checkAuthService,
      port: "any",
      path: "any",
      headers: "any",
    }),
  }),
};

export const checkRoutes: (routes: RouteList, scope: ServiceScope) => void = fields<RouteList>({
  routes: each((route: RouteConfig, scope: ServiceScope) => {
    applyRules(ROUTE_RULES, route, scope);
    checkHosts(scope.review, route);
    for (const host of route.hosts) checkSharedHost(scope.review, { host, route });
  }),
});

/** New content of a secret or config becomes the certificate, passwords or error page of every route that uses it. */
export function checkRouteUsers(review: Review, file: NamedFile, planned: ReadTx): void {
  for (const route of clusterRoutes(planned).filter((each) => usesFile(each, file)))
    review.adminOnly(`${clusterRouteTitle(route)} uses it, so changing it`);
  for (const { spec } of routedServices(planned))
    for (const route of routesOf(spec).filter((each) => usesFile(each, file)))
      review.about(`used by route ${routeName(route)} of service ${spec.name}`, () => {
        if (review.requireOwned(spec)) checkHosts(review, route);
      });
}

function checkHosts(review: Review, { hosts, path, tls }: RouteConfig): void {
  for (const host of hosts)
    if (host === DEFAULT_HOST) review.requireGrant("the default host", { kind: "host", value: host });
    // The certificate serves every path of the host.
    else if (tls !== RouteConfig_Tls.AUTO && path !== "")
      review.requireGrant(`choosing the certificate of ${host}`, { kind: "host", value: host });
    else review.requireGrant(`the route ${host}${path}`, { kind: "host", value: `${host}${path}` });
}

/**
 * A forward-auth service must be the user's own or granted, because routers call it without the protection of its own
 * route, and pass its denials on to the client.
 */
function checkAuthService(name: string, { planned, review, stack }: ServiceScope): void {
  const service = liveServiceNamed(review.view, name) ?? liveServiceNamed(planned, name);
  if (service === undefined ? review.names.problem({ name, stack }) === undefined : review.owns(service.spec)) return;
  review.requireGrant(`authenticating with service ${name}`, { kind: "service", value: service?.spec.name ?? name });
}

function usable(kind: FileKindName): (name: string, scope: ServiceScope) => void {
  return (name, { planned, review }) => {
    if (name === "") return;
    const [file] = [...review.view[`${kind}s`].byName(name), ...planned[`${kind}s`].byName(name)];
    if (file === undefined) review.adminOnly(`using the removed ${kind} ${name}`);
    else if (!review.owns(file.spec))
      review.requireGrant(`using ${kind} ${file.spec.name}`, { kind, value: file.spec.name });
  };
}
