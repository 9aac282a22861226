// A route in the JSON that `inspect` prints. Docker has no routes, so its API never reads this. Pure.

import { NS_PER_MS } from "../../../proto/base/units.ts";
import type { RouteConfig, RouteOptions, RouteOptions_Header } from "../../../proto/gen/route-specs.ts";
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
    ...(route.options && optionsJson(route.options)),
  });
  return drainTimeoutMs === undefined ? settings : { ...settings, DrainTimeout: drainTimeoutMs * NS_PER_MS };
}

function optionsJson({
  forwardAuth: auth,
  rateLimit,
  redirect,
  ...options
}: RouteOptions): Record<string, Json | undefined> {
  return {
    Exact: options.exact,
    StripPrefix: options.stripPrefix,
    Redirect: redirect && { Location: redirect.location, Status: redirect.status },
    BasicAuthSecret: options.basicAuthSecret,
    ForwardAuth: auth && { Service: auth.service, Port: auth.port, Path: auth.path, Headers: auth.headers },
    RequestHeaders: headersJson(options.requestHeaders),
    ResponseHeaders: headersJson(options.responseHeaders),
    HSTS: options.hsts,
    Compress: options.compress,
    RateLimit: rateLimit && { Requests: rateLimit.requests, Period: rateLimit.periodSeconds * 1000 * NS_PER_MS },
    BodyLimit: options.bodyBytesMax,
    ErrorPageConfig: options.errorPageConfig,
    AlsoPublished: options.alsoPublished,
  };
}

function headersJson(headers: readonly RouteOptions_Header[]): readonly Json[] {
  return headers.map(({ name, value }) => ({ Name: name, Value: value }));
}
