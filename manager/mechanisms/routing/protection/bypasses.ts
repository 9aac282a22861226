// Finds published ports that lead to the same target port as a route with a login or an allow-list, and so admit
// anyone. Services from 0.4.0 may have them, so only new ones count. A route with `also-published` permits them. Pure.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import { type PortConfig, PortConfig_Protocol, type ServiceSpec } from "../../../../proto/gen/specs.ts";
import { isLoopbackPort } from "../../../../proto/model/network/firewall.ts";
import { hasLogin, isRestricted, routeName, taskRoutesOf } from "../../../../proto/model/routes/routes.ts";

export type Published = Pick<ServiceSpec, "name"> & Partial<Pick<ServiceSpec, "endpoint" | "routes">>;

interface Bypass {
  readonly route: RouteConfig;
  readonly port: PortConfig;
}

/** Leaves out those that a route of `permitting` with the same name and port permits. */
export function bypassesOf(spec: Published, permitting: Published = spec): readonly Bypass[] {
  const keyOf = (route: RouteConfig): string => `${routeName(route)} ${route.port}`;
  const permitted = new Set(
    taskRoutesOf(permitting)
      .filter(({ options }) => options?.alsoPublished)
      .map(keyOf),
  );
  const open = (spec.endpoint?.ports ?? []).filter(
    (port) => port.protocol === PortConfig_Protocol.TCP && !isLoopbackPort(port),
  );
  return taskRoutesOf(spec)
    .filter((route) => isRestricted(route) && !permitted.has(keyOf(route)))
    .flatMap((route) => open.flatMap((port) => (port.targetPort === route.port ? { route, port } : [])));
}

export function bypassText({ name }: Published, { route }: Bypass): string {
  return `port ${route.port} of service ${name} is also published, so any client can bypass ${guardOf(route)}`;
}

export function bypassRemedy({ route }: Bypass): string {
  return `stop publishing it with --publish-rm ${route.port}, or remove it from the file's ports. To keep both, add also-published to the route`;
}

export function guardOf(route: RouteConfig): string {
  return `the ${hasLogin(route) ? "authentication" : "allow-list"} of route ${routeName(route)}`;
}

/** Throws FailedPrecondition. */
export function checkNoNewBypass(spec: Published, before: Published | undefined): void {
  const [added] = newBypasses(bypassesOf(spec), before);
  if (added !== undefined) throw preconditionError(`${bypassText(spec, added)}: ${bypassRemedy(added)}`);
}

/**
 * A rollback or restore must not fail for this, so it leaves the port closed, unless the current route permits it.
 * Returns the same object if it has none.
 */
export function withoutNewBypasses<T extends Published>(spec: T, before: Published): T {
  const added = new Set(newBypasses(bypassesOf(spec, before), before).map(({ port }) => port));
  if (added.size === 0) return spec;
  return { ...spec, endpoint: { ...spec.endpoint, ports: spec.endpoint?.ports.filter((port) => !added.has(port)) } };
}

function newBypasses(all: readonly Bypass[], before: Published | undefined): readonly Bypass[] {
  const keyOf = ({ port, route }: Bypass): string => `${routeName(route)} ${port.publishedPort}`;
  const had = new Set(before && bypassesOf(before).map(keyOf));
  return all.filter((bypass) => !had.has(keyOf(bypass)));
}
