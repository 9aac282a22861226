// A route in the JSON that `inspect` prints. Docker has no routes, so its API never reads this. Pure.

import { NS_PER_MS } from "../../../proto/base/units.ts";
import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { routeOptions } from "../../../proto/model/routes/text.ts";
import { type Json, compact } from "./value.ts";

export function routeJson(route: RouteConfig): Json {
  const { drainTimeoutMs } = route;
  const words = new Map(routeOptions(route).map(({ key, value }) => [key, value]));
  const settings = compact({
    Hosts: route.hosts,
    Path: route.path,
    Port: route.port,
    Protocol: words.get("protocol"),
    TLS: words.get("tls"),
    CertSecret: words.get("cert"),
    KeySecret: words.get("key"),
    HTTP: words.get("http"),
    Sticky: route.sticky,
    Allow: route.allow,
  });
  return drainTimeoutMs === undefined ? settings : { ...settings, DrainTimeout: drainTimeoutMs * NS_PER_MS };
}
