// `x-tsswarm.routes`. A route is the text of --route, or a mapping with the same options. Both are kept as written.

import type { CsvField } from "../../../../proto/base/csv.ts";
import { unlessInvalid } from "../../../../proto/base/errors.ts";
import type { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import { routeName } from "../../../../proto/model/routes/routes.ts";
import { parseRoute, routeFromFields } from "../../../../proto/model/routes/text.ts";
import { withErrorContext } from "../location.ts";
import type { Route, Service } from "../types.ts";
import { type Reader, fieldError, fields, oneOrList, pathOf } from "./field.ts";
import { flag, integer, text } from "./values.ts";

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

/** Secrets have their keys in the file as names. Throws InvalidArgument. */
export function routeOf(written: Route): RouteConfig {
  if (typeof written === "string") return parseRoute(written);
  const options = Object.entries(written).flatMap(([name, values]): readonly CsvField[] => {
    const key = name === "hosts" ? "host" : name.replace("_", "-");
    return [values ?? []].flat().map((value) => ({ key, value: String(value) }));
  });
  return routeFromFields(options);
}

/** A route of a later file replaces the one with the same key. */
export function routeKey(written: Route): string {
  return unlessInvalid(() => routeName(routeOf(written))) ?? JSON.stringify(written);
}

/** The keys of the secrets that hold the service's certificates. */
export function routeSecrets(service: Service): readonly string[] {
  return writtenRoutes(service)
    .flatMap((written) => unlessInvalid(() => routeOf(written)) ?? [])
    .flatMap(({ certSecret, keySecret }) => [certSecret, keySecret])
    .filter((key) => key !== "");
}
