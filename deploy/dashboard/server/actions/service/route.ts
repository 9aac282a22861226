// Applies a form's edits to a stored route, which keeps everything else.

import { type CsvField, parseCsvFields, printCsvField } from "../../../../../proto/base/csv.ts";
import { invalid, notFound } from "../../../../../proto/base/errors.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { RouteConfig } from "../../../../../proto/gen/route-specs.ts";
import type { NormalizedService, NormalizedServiceSpec as Spec } from "../../../../../proto/model/objects.ts";
import { withRoutes } from "../../../../../proto/model/routes/kept-options.ts";
import {
  hasLogin,
  isInMaintenanceMode,
  routeName,
  routesOf,
  siteNames,
} from "../../../../../proto/model/routes/routes.ts";
import { printRoute, routeFromFields, routeOptions } from "../../../../../proto/model/routes/text.ts";
import { HIDDEN } from "../../../../../proto/model/users/hidden.ts";
import type { RouteEdit, RouteForm } from "../../../api/actions.ts";
import type { Draft } from "../handler.ts";

export interface RouteChange {
  readonly kind: "route";
  readonly before: RouteConfig | undefined;
  readonly after: RouteConfig | undefined;
}

export function requireRoute(spec: Spec, site: string): RouteConfig {
  const route = routesOf(spec).find((each) => siteNames(each).includes(site));
  if (route === undefined) throw notFound(`service ${spec.name} has no route ${site}`);
  return route;
}

export function routeForm(route: RouteConfig): RouteForm {
  const options = routeOptions(route);
  const tls = options.find(({ key }) => key === "tls")?.value ?? "";
  return {
    fields: { host: route.hosts.join(", "), path: route.path, port: String(route.port || ""), tls },
    options: [...new Set(options.map(({ key }) => key))].filter((key) => key !== "tls"),
  };
}

export function editRoute(spec: Spec, { add, drop, fields, route }: RouteEdit): RouteChange {
  const before = route === "" ? undefined : requireRoute(spec, route);
  const { host = "", ...others } = { ...(before && routeForm(before).fields), ...fields };
  const shown = [
    ...host.split(/[\s,]+/).map((value) => ({ key: "host", value })),
    ...Object.entries(others).map(([key, value]) => ({ key, value })),
  ].filter(({ value }) => value !== "");
  const kept = (before === undefined ? [] : routeOptions(before)).filter(
    ({ key }) => key !== "tls" && !drop.includes(key),
  );
  const after = routeFromFields([...shown, ...kept, ...parseCsvFields(add)]);
  // The command would replace that route, with its passwords.
  if (routesOf(spec).some((each) => each !== before && routeName(each) === routeName(after)))
    throw invalid(`service ${spec.name} already has the route ${routeName(after)}: edit that one`);
  return { kind: "route", before, after };
}

function removedName({ after, before }: RouteChange): string | undefined {
  return before === undefined || routeName(before) === (after && routeName(after)) ? undefined : routeName(before);
}

export function withRoute(spec: Spec, change: RouteChange): Spec {
  const routes = new Map(routesOf(spec).map((route) => [routeName(route), route]));
  routes.delete(removedName(change) ?? "");
  if (change.after !== undefined) routes.set(routeName(change.after), change.after);
  return withRoutes(spec, [...routes.values()]);
}

export function routeFlags(change: RouteChange): readonly string[] {
  const removed = removedName(change);
  return [
    ...(removed === undefined ? [] : [`--route-rm=${removed}`]),
    ...(change.after === undefined ? [] : [`--route-add=${shownRoute(change.after)}`]),
  ];
}

export function describeRoute(
  { maintenance }: NormalizedService,
  { after, before }: RouteChange,
): Required<Pick<Draft, "changes" | "warnings" | "note">> {
  const [from, to] = [before, after].map((route) => route && shownRoute(route));
  const loses = (has: (route: RouteConfig) => boolean): boolean =>
    before !== undefined && after !== undefined && has(before) && !has(after);
  return {
    note:
      to?.includes(HIDDEN) === true
        ? `The ${HIDDEN} values apply too. To use the command, write those options in full.`
        : "",
    changes: [...(from === undefined ? [] : [`- route ${from}`]), ...(to === undefined ? [] : [`+ route ${to}`])],
    warnings: [
      ...(loses(hasLogin) ? [asWarning("plan-effect", "The route no longer asks visitors to sign in.")] : []),
      ...(loses((route) => isInMaintenanceMode({ maintenance }, route))
        ? [asWarning("plan-effect", "The route's maintenance ends, because its address changes.")]
        : []),
    ],
  };
}

function shownRoute(route: RouteConfig): string {
  const { hosts, path, port } = route;
  const address = printRoute(RouteConfig.create({ hosts, path, port }));
  return [address, ...routeOptions(route).map(concealed).map(printCsvField)].join(",");
}

/** These options can hold tokens. The CLI rejects the result, so a pasted command cannot store the placeholder. */
export function concealed({ key, value }: CsvField): CsvField {
  if (key === "request-header") return { key, value: value?.replace(/:.+/s, ` ${HIDDEN}`) };
  return { key, value: key === "forward-auth" && value?.includes("?") === true ? HIDDEN : value };
}
