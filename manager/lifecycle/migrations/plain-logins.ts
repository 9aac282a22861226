// Lets a route go on asking for its login over plain HTTP, if it did under 0.4.0.

import { type RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { CertificateStatus_State } from "../../../proto/gen/routes.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { certificateStatus } from "../../mechanisms/routing/certificates/status.ts";
import {
  asksForLogin,
  loginPagesIn,
  mayAskInClear,
  plainLoginOf,
} from "../../mechanisms/routing/protection/plain-logins.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Migration } from "./migration.ts";

export const PLAIN_LOGINS: Migration = {
  name: "logins over plain HTTP",
  level: 5,
  when: "after the upgrade",
  changes: {
    service: (service, view) => {
      const plain = routesOf(service.spec).filter((route) => servesPlainHttp(view, route));
      if (plain.length === 0) return service;
      const pages = loginPagesIn(view);
      const routes = plain.filter((route) => asksForLogin(pages, service.spec.name, route)).map(plainLoginOf);
      return routes.length === 0 ? service : { ...service, plainLogins: { routes } };
    },
  },
  *oldBehavior(view) {
    const pages = loginPagesIn(view);
    for (const { id, spec } of liveServices(view)) {
      const names = routesOf(spec)
        .filter((route) => asksForLogin(pages, spec.name, route) && mayAskInClear(view, id, route))
        .filter((route) => servesPlainHttp(view, route))
        .map(routeName);
      if (names.length > 0)
        yield {
          id: `login-over-http/${spec.name}`,
          detail: `service ${spec.name} asks for a login over plain HTTP at ${names.join(", ")}`,
          remedy: "give the route a certificate and remove http=allow, or add tls=none if the network is private",
        };
    }
  },
};

/** Whether the route is served over plain HTTP. One with tls=none does not count, because it needs no exemption. */
function servesPlainHttp(view: ReadTx, route: RouteConfig): boolean {
  if (route.tls === RouteConfig_Tls.NONE || route.http === RouteConfig_Http.REDIRECT) return false;
  // Routers redirect to HTTPS even if the certificate has expired, so the status is taken at time 0, when none has.
  const lacksCertificate = (host: string): boolean =>
    certificateStatus(view, route, host, 0).state !== CertificateStatus_State.VALID;
  return route.http === RouteConfig_Http.ALLOW || route.hosts.some(lacksCertificate);
}
