// `x-tsswarm.routes`. A route is the text of --route, or a mapping with the same options. Both are kept as written.

import type { CsvField } from "../../../../proto/base/csv.ts";
import { unlessInvalid } from "../../../../proto/base/errors.ts";
import type { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import { filesOfRoute, routeName } from "../../../../proto/model/routes/routes.ts";
import { parseRoute, routeFromFields } from "../../../../proto/model/routes/text.ts";
import { sortedBy, withErrorContext } from "../location.ts";
import type { Route, Service } from "../types.ts";
import { type Reader, fieldError, fields, named, oneOrList, orNull, pathOf } from "./field.ts";
import { flag, integer, text, word } from "./values.ts";

/** The keys of --route that a list or a mapping repeats. */
const PLURAL = /(?<=^host|-header)s$/;
const switchOrWord: Reader<string | boolean> = (field) => (field.node.kind === "boolean" ? flag(field) : word(field));
const headers = named((field) => String(orNull(switchOrWord)(field) ?? ""));

const longForm = fields({
  hosts: oneOrList(text),
  path: text,
  port: integer,
  protocol: text,
  tls: text,
  cert: text,
  key: text,
  http: text,
  sticky: flag,
  allow: oneOrList(text),
  drain_timeout: text,
  exact: flag,
  strip_prefix: flag,
  redirect: text,
  redirect_status: integer,
  basic_auth: text,
  forward_auth: text,
  forward_auth_headers: oneOrList(text),
  request_headers: headers,
  response_headers: headers,
  hsts: switchOrWord,
  compress: flag,
  rate_limit: word,
  body_limit: word,
  error_page: text,
  also_published: flag,
});

export const routes: Reader<readonly Route[]> = oneOrList((field) => {
  const { node, reading } = field;
  if (node.kind !== "string" && node.kind !== "mapping") throw fieldError(field, "must be a string or a mapping");
  const written = node.kind === "string" ? text(field) : longForm(field);
  const hasVariable = !reading.interpolates && JSON.stringify(written).includes("$");
  if (!hasVariable) withErrorContext(node.at, pathOf(field), () => routeOf(written));
  return written;
});

export function writtenRoutes(service: Service): readonly Route[] {
  return (service["x-tsswarm"]?.["routes"] ?? []) as readonly Route[];
}

/** Secrets, configs and services have their keys in the file as names. Throws InvalidArgument. */
export function routeOf(written: Route): RouteConfig {
  if (typeof written === "string") return parseRoute(written);
  const options = Object.entries(written).flatMap(([name, values]): readonly CsvField[] => {
    const key = name.replaceAll("_", "-").replace(PLURAL, "");
    if (name === "request_headers" || name === "response_headers")
      return sortedBy(Object.entries(written[name] ?? {}), ([header]) => header).map((header) => ({
        key,
        value: header.join(":"),
      }));
    return [(values ?? []) as string | number | boolean | readonly string[]]
      .flat()
      .map((value) => ({ key, value: String(value) }));
  });
  return routeFromFields(options);
}

/** A route of a later file replaces the one with the same key. */
export function routeKey(written: Route): string {
  return unlessInvalid(() => routeName(routeOf(written))) ?? JSON.stringify(written);
}

/** The keys of the secrets or configs that the service's routes use. */
export function routeFiles(service: Service, kind: "secret" | "config"): readonly string[] {
  return writtenRoutes(service)
    .flatMap((written) => unlessInvalid(() => routeOf(written)) ?? [])
    .flatMap((route) => filesOfRoute(route, kind));
}
