// Reads and prints the fields of a route's text that are stored in RouteOptions. validate-options.ts checks the values.

import type { CsvField } from "../../base/csv.ts";
import { invalid } from "../../base/errors.ts";
import { parseBytes } from "../../base/units.ts";
import { type RouteOptions, RouteOptions_ForwardAuth, type RouteOptions_Header } from "../../gen/route-specs.ts";

type Reader = (value: string, options: RouteOptions) => Partial<RouteOptions>;

/** Browsers cache a permanent redirect, so a mistake would outlast its fix. */
const REDIRECT_STATUS = 302;
const HSTS_ONE_YEAR = "max-age=31536000";
const PERIOD_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600 };

export const OPTION_FIELDS: Readonly<Record<string, Reader>> = {
  exact: (value) => ({ exact: isOn({ key: "exact", value }) }),
  "strip-prefix": (value) => ({ stripPrefix: isOn({ key: "strip-prefix", value }) }),
  redirect: (location, { redirect }) => ({ redirect: { status: REDIRECT_STATUS, ...redirect, location } }),
  "redirect-status": (value, { redirect }) => ({ redirect: { location: "", ...redirect, status: Number(value) } }),
  "basic-auth": (value) => ({ basicAuthSecret: value }),
  "forward-auth": (value, { forwardAuth }) => {
    const [, service, port = "80", path = "/"] = /^(?:http:\/\/)?([\w.-]+)(?::(\d+))?(\/.*)?$/s.exec(value) ?? [];
    if (service === undefined)
      throw invalid("forward-auth must be SERVICE:PORT/PATH with a service of this cluster, such as auth:4180/");
    return { forwardAuth: { headers: [], ...forwardAuth, service, port: Number(port), path } };
  },
  "forward-auth-header": (value, { forwardAuth = RouteOptions_ForwardAuth.create() }) => ({
    forwardAuth: { ...forwardAuth, headers: [...new Set([...forwardAuth.headers, value.trim().toLowerCase()])] },
  }),
  "request-header": (value, { requestHeaders }) => ({ requestHeaders: [...requestHeaders, parseHeader(value)] }),
  "response-header": (value, { responseHeaders }) => ({ responseHeaders: [...responseHeaders, parseHeader(value)] }),
  hsts: (value) => {
    if (/^(?:true|false)$/i.test(value)) return { hsts: isOn({ key: "hsts", value }) ? HSTS_ONE_YEAR : "" };
    return { hsts: value.trim().replace(/^(?=\d)/, "max-age=") };
  },
  compress: (value) => ({ compress: isOn({ key: "compress", value }) }),
  "rate-limit": (value) => {
    const [, requests, unit = "s"] = /^(\d+)(?:\/([smh]))?$/.exec(value) ?? [];
    return { rateLimit: { requests: Number(requests), periodSeconds: PERIOD_SECONDS[unit] ?? 0 } };
  },
  "body-limit": (value) => ({ bodyBytesMax: parseBytes(value) }),
  "error-page": (value) => ({ errorPageConfig: value }),
  "also-published": (value) => (isOn({ key: "also-published", value }) ? { alsoPublished: true } : {}),
};

/** A field that has its default has an empty value. */
export function optionFields(options: RouteOptions): readonly CsvField[] {
  const { forwardAuth: auth, hsts, rateLimit, redirect } = options;
  const { location = "", status = REDIRECT_STATUS } = redirect ?? {};
  const unit = Object.keys(PERIOD_SECONDS).find((name) => PERIOD_SECONDS[name] === rateLimit?.periodSeconds);
  return [
    { key: "exact", value: options.exact ? undefined : "" },
    { key: "strip-prefix", value: options.stripPrefix ? undefined : "" },
    { key: "redirect", value: location },
    { key: "redirect-status", value: status === REDIRECT_STATUS ? "" : String(status) },
    { key: "basic-auth", value: options.basicAuthSecret },
    { key: "forward-auth", value: auth === undefined ? "" : `${auth.service}:${auth.port}${auth.path}` },
    ...(auth?.headers ?? []).map((value) => ({ key: "forward-auth-header", value })),
    ...options.requestHeaders.map(({ name, value }) => ({ key: "request-header", value: `${name}:${value}` })),
    ...options.responseHeaders.map(({ name, value }) => ({ key: "response-header", value: `${name}:${value}` })),
    { key: "hsts", value: hsts === HSTS_ONE_YEAR ? undefined : hsts },
    { key: "compress", value: options.compress ? undefined : "" },
    { key: "rate-limit", value: rateLimit === undefined ? "" : `${rateLimit.requests}/${unit ?? ""}` },
    { key: "body-limit", value: options.bodyBytesMax === 0 ? "" : exactSize(options.bodyBytesMax) },
    { key: "error-page", value: options.errorPageConfig },
    { key: "also-published", value: options.alsoPublished === true ? undefined : "" },
  ];
}

export function word<T>(words: Readonly<Record<string, T>>, { key, value = "" }: CsvField): T {
  const found = Object.entries(words).find(([name]) => name === value.toLowerCase());
  if (found === undefined) throw invalid(`${key} must be one of ${Object.keys(words).join(", ")}`);
  return found[1];
}

export function isOn(field: CsvField): boolean {
  return word({ true: true, false: false }, field);
}

function parseHeader(text: string): RouteOptions_Header {
  const at = text.indexOf(":");
  if (at < 0) throw invalid('a header must be "NAME:VALUE", or "NAME:" to remove it');
  return { name: text.slice(0, at).trim().toLowerCase(), value: text.slice(at + 1).trim() };
}

/** `printBytes` rounds, so its text would not read back as the same size. */
export function exactSize(bytes: number): string {
  const units = ["", "k", "m", "g"];
  const power = units.findLastIndex((_, index) => bytes % 1024 ** index === 0);
  return `${bytes / 1024 ** power}${units[power] ?? ""}`;
}
