// Validates a route's options in their stored form. Problems never quote a header's value, which can be a credential.

import {
  type RouteConfig,
  RouteConfig_Protocol,
  type RouteOptions,
  type RouteOptions_ForwardAuth,
  type RouteOptions_Header,
  type RouteOptions_Redirect,
} from "../../gen/route-specs.ts";
import { quoted } from "./hosts.ts";

/** In each of the three lists. */
export const HEADERS_MAX = 16;
/** For the names and values of one direction together. */
const HEADER_BYTES_MAX = 8000;
const URL_LENGTH_MAX = 1024;
const RATE_MAX = 1_000_000;

export const OBJECT_NAME: RegExp = /^[\w.-]{1,255}$/;
const HEADER_NAME = /^[a-z0-9][a-z0-9_-]{0,63}$/;
const URL_TEXT = /^(?:[\w.~:/?[\]@!$&'()*+,;=-]|%[\da-f]{2})+$/i;
const HSTS = /^max-age=\d{1,10}(?: ?; ?(?:includeSubDomains|preload)){0,2};?$/i;
export const REDIRECT_STATUSES: readonly number[] = [301, 302, 303, 307, 308];
/** With another value, a router and its peer would disagree on where a message goes, where it ends or how it is encoded. */
const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  "host",
  "connection",
  "keep-alive",
  "proxy-connection",
  "upgrade",
  "http2-settings",
  "expect",
  "content-length",
  "content-encoding",
  "transfer-encoding",
  "te",
  "trailer",
]);

/** Why the options are invalid. Undefined if they are valid. */
export function optionsProblem(route: RouteConfig, options: RouteOptions): string | undefined {
  const { basicAuthSecret, bodyBytesMax, errorPageConfig, forwardAuth, hsts, rateLimit, redirect } = options;
  if (basicAuthSecret !== "" && !OBJECT_NAME.test(basicAuthSecret))
    return "basic-auth must be the name of a secret that holds an htpasswd file";
  if (errorPageConfig !== "" && !OBJECT_NAME.test(errorPageConfig))
    return "error-page must be the name of a config that holds an HTML page";
  if (hsts !== "" && !HSTS.test(hsts))
    return "hsts must be SECONDS[;includeSubDomains][;preload], or have no value for one year";
  if (rateLimit && !(isUpTo(rateLimit.requests, RATE_MAX) && [1, 60, 3600].includes(rateLimit.periodSeconds)))
    return `rate-limit must be 1 to ${RATE_MAX} requests per s, m or h, such as 100/s`;
  if (!Number.isSafeInteger(bodyBytesMax) || bodyBytesMax < 0) return "body-limit must be a size, such as 10m";
  return (
    (redirect && redirectProblem(redirect)) ??
    (forwardAuth && forwardAuthProblem(forwardAuth)) ??
    headersProblem("request-header", options.requestHeaders) ??
    headersProblem("response-header", options.responseHeaders) ??
    contradiction(route, options)
  );
}

function redirectProblem({ location, status }: RouteOptions_Redirect): string | undefined {
  if (location === "") return "redirect-status needs redirect=URL";
  if (!REDIRECT_STATUSES.includes(status)) return `redirect-status must be one of ${REDIRECT_STATUSES.join(", ")}`;
  if (/[?#]|\$[{\d]/.test(location))
    return "redirect cannot have a query, fragment or placeholder: the rest of the request's path and its query are appended";
  if (!/^(?:https?:\/\/[\w.:[\]-]+(?:\/|$)|\/(?!\/))/.test(location) || !URL.canParse(location, "http://host"))
    return "redirect must be a URL such as https://example.com, or a path such as /new";
  return urlProblem("redirect", location);
}

function forwardAuthProblem({ headers, path, port, service }: RouteOptions_ForwardAuth): string | undefined {
  if (service === "") return "forward-auth-header needs forward-auth=SERVICE:PORT/PATH";
  if (!OBJECT_NAME.test(service) || !isUpTo(port, 65_535) || !path.startsWith("/"))
    return "forward-auth must be SERVICE:PORT/PATH, with a port from 1 to 65535";
  const removed = headers.map((name) => ({ name, value: "" }));
  return urlProblem("forward-auth", path) ?? headersProblem("forward-auth-header", removed);
}

function urlProblem(key: "redirect" | "forward-auth", text: string): string | undefined {
  if (text.length > URL_LENGTH_MAX) return `${key} must be at most ${URL_LENGTH_MAX} characters`;
  return URL_TEXT.test(text) ? undefined : `${key} has a character that a URL cannot have: percent-encode it`;
}

function headersProblem(key: string, headers: readonly RouteOptions_Header[]): string | undefined {
  if (headers.length > HEADERS_MAX) return `it has ${key} ${headers.length} times; the maximum is ${HEADERS_MAX}`;
  if (new TextEncoder().encode(headers.map(({ name, value }) => name + value).join("")).length > HEADER_BYTES_MAX)
    return `the names and values of ${key} must be at most ${HEADER_BYTES_MAX} bytes together`;
  for (const [index, { name, value }] of headers.entries()) {
    if (!HEADER_NAME.test(name))
      return `invalid ${key} ${quoted(name)}: a name consists of 1 to 64 letters, digits, "-" and "_"`;
    if (CONNECTION_HEADERS.has(name)) return `${key} cannot change ${name}, which describes how a message is sent`;
    if (/\p{Cc}/u.test(value)) return `the value of ${key} ${name} must be one line without control characters`;
    if (headers.findIndex((other) => other.name === name) < index) return `it has ${key} ${name} twice`;
  }
  return undefined;
}

function contradiction(route: RouteConfig, options: RouteOptions): string | undefined {
  const { forwardAuth, requestHeaders, responseHeaders } = options;
  if (options.stripPrefix && route.path === "") return "strip-prefix needs a path to remove";
  if (options.hsts !== "" && responseHeaders.some(({ name }) => name === "strict-transport-security"))
    return "hsts and response-header both set strict-transport-security: remove one";
  const shared = requestHeaders.find(({ name }) => forwardAuth?.headers.includes(name));
  if (shared !== undefined) return `request-header and forward-auth-header both set ${shared.name}: remove one`;
  if (options.redirect === undefined) return undefined;
  const needsTasks = Object.entries({
    "a port": route.port !== 0,
    protocol: route.protocol !== RouteConfig_Protocol.HTTP,
    sticky: route.sticky,
    "drain-timeout": route.drainTimeoutMs !== undefined,
    "strip-prefix": options.stripPrefix,
    "request-header": requestHeaders.length > 0,
    compress: options.compress,
    "also-published": options.alsoPublished,
  }).find(([, isSet]) => isSet);
  return needsTasks && `a redirect reaches no task, so it cannot have ${needsTasks[0]}`;
}

function isUpTo(value: number, max: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= max;
}
