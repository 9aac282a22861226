// The allow-list for routes. Every host needs a grant, and a certificate needs secrets that the user may use.

import { type RouteConfig, RouteConfig_Tls, type RouteList } from "../../../proto/gen/route-specs.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { dashboardRoutes, usesSecret } from "../../certificates/own.ts";
import { routedServices } from "../../control/routes/claims.ts";
import type { ReadTx } from "../../store/tx.ts";
import type { Review } from "./review.ts";
import { type Rules, type ServiceScope, applyRules, each, fields } from "./rules.ts";

const ROUTE_RULES: Rules<RouteConfig> = {
  // checkHosts checks these together.
  ...{ hosts: "any", path: "any", tls: "any" },
  ...{ port: "any", protocol: "any", http: "any", sticky: "any", allow: "any", drainTimeoutMs: "any" },
  certSecret: checkSecret,
  keySecret: checkSecret,
};

export const checkRoutes: (routes: RouteList, scope: ServiceScope) => void = fields<RouteList>({
  routes: each((route: RouteConfig, scope: ServiceScope) => {
    applyRules(ROUTE_RULES, route, scope);
    checkHosts(scope.review, route);
  }),
});

/** New content of a secret becomes the certificate of every route that uses it. */
export function checkCertificateUsers(review: Review, secretName: string, planned: ReadTx): void {
  if (dashboardRoutes(planned).some((route) => usesSecret(route, secretName)))
    review.adminOnly("the dashboard's route uses it, so changing it");
  for (const { spec } of routedServices(planned))
    for (const route of routesOf(spec).filter((each) => usesSecret(each, secretName)))
      review.about(`used by route ${routeName(route)} of service ${spec.name}`, () => {
        if (review.requireOwned(spec)) checkHosts(review, route);
      });
}

function checkHosts(review: Review, { hosts, path, tls }: RouteConfig): void {
  for (const host of hosts)
    // The certificate serves every path of the host.
    if (tls !== RouteConfig_Tls.AUTO && path !== "")
      review.requireGrant(`choosing the certificate of ${host}`, { kind: "host", value: host });
    else review.requireGrant(`the route ${host}${path}`, { kind: "host", value: `${host}${path}` });
}

function checkSecret(name: string, { planned, review }: ServiceScope): void {
  if (name === "") return;
  const [secret] = [...review.view.secrets.byName(name), ...planned.secrets.byName(name)];
  if (secret === undefined) review.adminOnly(`using the removed secret ${name}`);
  else if (!review.owns(secret.spec))
    review.requireGrant(`using secret ${secret.spec.name}`, { kind: "secret", value: secret.spec.name });
}
