// Compares what protects two routes. Managers and routers share it.

import { covers, parseCidr } from "../../base/ip.ts";
import { type RouteConfig, RouteConfig_Tls } from "../../gen/route-specs.ts";

/** Whether `route` admits no address that `than` rejects. */
export function admitsNoMore(route: RouteConfig, { than }: { readonly than: RouteConfig }): boolean {
  if (than.allow.length === 0) return true;
  const outer = than.allow.flatMap((text) => parseCidr(text) ?? []);
  const isInside = (text: string): boolean => {
    const range = parseCidr(text);
    return range !== undefined && outer.some((each) => covers(each, range));
  };
  return route.allow.length > 0 && route.allow.every(isInside);
}

/** Whether the route chooses where its certificate comes from. */
export function namesCertificate({ tls }: RouteConfig): boolean {
  return tls !== RouteConfig_Tls.AUTO && tls !== RouteConfig_Tls.NONE;
}
