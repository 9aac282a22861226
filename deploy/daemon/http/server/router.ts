// Resolves a request's method and URL to a route and an API version.

import { because } from "../../../../proto/base/reason.ts";
import type { Route, Routes } from "../route.ts";
import { HttpError } from "./errors.ts";
import { Query } from "./query.ts";
import type { ApiRequest } from "./request.ts";
import { parseVersion } from "./versions.ts";

export interface Routed extends Pick<ApiRequest, "version" | "ref" | "query"> {
  readonly route: Route;
}

/** Throws HttpError. */
export type Router = (target: { readonly method?: string | undefined; readonly url?: string | undefined }) => Routed;

export function createRouter(routes: Routes): Router {
  const exact = new Map(Object.entries(routes).filter(([key]) => !key.includes("{ref}")));
  const patterns = Object.entries(routes)
    .filter(([key]) => !exact.has(key))
    .sort(([a], [b]) => b.length - a.length)
    .map(([key, route]) => ({ form: new RegExp(`^${key.replace("{ref}", "(.+)")}$`), route }));
  return ({ method = "", url = "" }) => {
    const [, requested, path = "", search = ""] = /^(?:https?:\/\/[^/]*)?(?:\/v([\d.]+))?([^?]*)(.*)$/s.exec(url) ?? [];
    const common = { version: parseVersion(requested), query: new Query(search) };
    const target = `${method} ${decoded(path)}`;
    const plain = exact.get(target.replace(/\/$/, ""));
    if (plain !== undefined) return { ...common, route: plain, ref: "" };
    for (const { form, route } of patterns) {
      const ref = form.exec(target)?.[1];
      if (ref !== undefined) return { ...common, route, ref };
    }
    throw new HttpError(404, "page not found", { reason: because("unimplemented") });
  };
}

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch (error) {
    throw new HttpError(400, "invalid path: malformed percent-encoding", { cause: error });
  }
}
