// Finds the protection that an update or deploy omits from a route. The user must confirm that it ends. Another value,
// such as a new secret or tls=none, is an ordinary change. Pure.

import { type RouteConfig, RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import { certificateSource } from "../../../../proto/model/routes/certificates.ts";
import { wildcardOf } from "../../../../proto/model/routes/hosts.ts";
import { namesCertificate } from "../../../../proto/model/routes/protection.ts";
import { optionFile, routeName } from "../../../../proto/model/routes/routes.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type Site, type SiteChange, type Succession, successions } from "./successions.ts";

const GUARDS: readonly (readonly [noun: string, option: string, has: (route: RouteConfig) => boolean])[] = [
  ["password", "basic-auth", (route) => optionFile(route, "secret") !== ""],
  ["forward authentication", "forward-auth", ({ options }) => options?.forwardAuth !== undefined],
  ["allow-list", "allow", ({ allow }) => allow.length > 0],
];

/** Returns one line for each loss. With `namesRemovals`, the user has named every route that is gone. */
export function endedRouteProtection(
  view: ReadTx,
  change: SiteChange,
  { namesRemovals }: { readonly namesRemovals: boolean },
): readonly string[] {
  const acme = view.clusters.all()[0]?.spec.acme;
  const secured = new Set(
    change.after.flatMap(({ host, route }) =>
      certificateSource(route, host, acme) === RouteConfig_Tls.NONE ? [] : host,
    ),
  );
  const losesHttps = (from: Site, { host, route }: Site): boolean =>
    namesCertificate(from.route) &&
    route.tls === RouteConfig_Tls.AUTO &&
    !secured.has(host) &&
    !secured.has(wildcardOf(host));
  const remaining = new Set(change.after.map(({ name }) => name));
  const lines = successions(change).flatMap((succession) => {
    const { from, kind, to } = succession;
    // A route that is still there was given again without this host, which nobody named.
    if (kind === "uncovered" && namesRemovals && !remaining.has(routeName(from.route))) return [];
    const lost = GUARDS.filter(([, , has]) => has(from.route) && !has(to.route));
    return [
      ...lost.map(([noun, option]) => lineOf(succession, { noun, option })),
      ...(losesHttps(from, to)
        ? [lineOf(succession, { noun: "HTTPS", option: from.route.certSecret ? "cert" : "tls" })]
        : []),
    ];
  });
  return [...new Set(lines)];
}

function lineOf({ from, kind, to }: Succession, { noun, option }: Readonly<Record<"noun" | "option", string>>): string {
  const fix = `(to keep it, repeat the option ${option})`;
  if (kind === "same") return `route ${to.name} loses its ${noun} ${fix}`;
  if (kind === "uncovered")
    return `route ${from.name} is removed, so ${to.name} serves its requests without its ${noun}`;
  return `route ${to.name} takes over from ${from.name} without its ${noun} ${fix}`;
}
