// What viewers see of routes, routers and autoscaling.

import type * as Specs from "../../../proto/gen/route-specs.ts";
import type * as Routes from "../../../proto/gen/routes.ts";
import { withoutCause } from "../../../proto/model/users/hidden.ts";
import { type Mask, each, hiddenText, maskOf } from "./mask.ts";

const headers = each(maskOf<Specs.RouteOptions_Header>()(["name"], { value: hiddenText }));

const routeOptions = maskOf<Specs.RouteOptions>()(
  ["exact", "stripPrefix", "basicAuthSecret", "hsts", "compress", "bodyBytesMax", "errorPageConfig", "alsoPublished"],
  {
    redirect: maskOf<Specs.RouteOptions_Redirect>()(["location", "status"], {}),
    forwardAuth: maskOf<Specs.RouteOptions_ForwardAuth>()(["service", "port", "headers"], {
      path: (path) => path.replace(/(?<=\?).*/s, hiddenText),
    }),
    requestHeaders: headers,
    responseHeaders: headers,
    rateLimit: maskOf<Specs.RouteOptions_RateLimit>()(["requests", "periodSeconds"], {}),
  },
);

export const routeConfig: Mask<Specs.RouteConfig> = maskOf<Specs.RouteConfig>()(
  ["hosts", "path", "port", "protocol", "tls", "certSecret", "keySecret", "http", "sticky", "allow", "drainTimeoutMs"],
  { options: routeOptions },
);

export const routeTargets: Mask<readonly Specs.RouteTarget[]> = each(
  maskOf<Specs.RouteTarget>()(["route", "port", "protocol"], {}),
);

export const closedPorts: Mask<Specs.ClosedPorts> = maskOf<Specs.ClosedPorts>()(["ports"], {
  listeners: each(maskOf<Specs.ClosedPorts_Listener>()(["address", "port"], {})),
});

export const routerConfig: Mask<Specs.RouterConfig> = maskOf<Specs.RouterConfig>()(
  [
    "constraints",
    "httpPort",
    "httpsPort",
    "trustedProxies",
    "proxyProtocol",
    "accessLog",
    "behindFirewall",
    "drainDelayMs",
  ],
  { dashboard: routeConfig, redirects: maskOf<Specs.RouteList>()([], { routes: each(routeConfig) }) },
);

export const acmeConfig: Mask<Specs.AcmeConfig> = maskOf<Specs.AcmeConfig>()(["email", "agreeTos"], {
  // Some CAs put an account's token in the path.
  directoryUrl: (url) => URL.parse(url)?.origin ?? "",
  caPem: () => "",
  eabKeyId: () => "",
  dns: maskOf<Specs.AcmeDns>()(["job", "domains", "resolvers"], {}),
});

export const autoscalePolicy: Mask<Specs.AutoscalePolicy> = maskOf<Specs.AutoscalePolicy>()(
  ["min", "max", "requestsPerSecond", "nanoCpus", "memoryBytes", "downDelayMs", "idleMs"],
  {},
);

/** A note is a summary, followed by the message that `listedRoutes` masks. */
export const certificateNote: Mask<string> = (note) => note.replace(/(?<=: ).*/s, withoutCause);

const routeStatus = maskOf<Routes.RouteStatus>()(
  ["id", "serviceId", "serviceName", "pendingNodeIds", "servingTasks", "maintenance"],
  {
    config: routeConfig,
    closedTasks: each(maskOf<Routes.RouteStatus_ClosedTask>()(["name", "starting"], { closed: closedPorts })),
    failures: each(maskOf<Routes.RouteStatus_Failure>()(["nodeId"], { message: withoutCause })),
    certificates: each(
      maskOf<Routes.CertificateStatus>()(["host", "state", "source", "expiresAtMs", "awaitsDns"], {
        message: withoutCause,
      }),
    ),
  },
);

export function listedRoutes(isOwn: (route: Routes.RouteStatus) => boolean): Mask<Routes.ListRoutesResponse> {
  return maskOf<Routes.ListRoutesResponse>()([], {
    routes: each((route: Routes.RouteStatus) => (isOwn(route) ? route : routeStatus(route))),
    routers: each(maskOf<Routes.RouterStatus>()(["nodeId", "hostname", "down", "draining"], { error: withoutCause })),
    config: routerConfig,
  });
}
