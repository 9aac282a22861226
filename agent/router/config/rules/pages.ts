// Error pages. A request needs its page only after it has waited, when its set of options may be gone, so pages have
// their own map: from a route's identity to a digest, and from there to the content.

import { sha256Hex } from "../../../../proto/base/sha256.ts";
import type { RouteEntry } from "../../../../proto/gen/routes.ts";
import { ERROR_PAGE_BYTES_MAX } from "../../../../proto/model/routes/defaults.ts";
import { withCause } from "../../../../proto/model/users/hidden.ts";
import type { Problem } from "../../problems.ts";
import { mapFile, routeField } from "../maps.ts";
import { UnsafeEntry, perEntry } from "../tokens.ts";
import { HEALTH_PATH } from "./well-known.ts";

const PAGES = `map_str(${mapFile("pages")})`;

const encoded = perEntry((page: Uint8Array) => {
  if (page.length > ERROR_PAGE_BYTES_MAX) throw new UnsafeEntry(`it has more than ${ERROR_PAGE_BYTES_MAX} bytes`);
  const content = Buffer.from(page).toString("base64");
  return { content, digest: sha256Hex(content) };
});

/** A route whose page has a problem is served without it. */
export function planPage(entry: RouteEntry, identity: string, pages: Map<string, string>): Problem[] {
  if (entry.resources === undefined || entry.resources.errorPage.length === 0) return [];
  const page = encoded(entry.resources.errorPage);
  if (page instanceof UnsafeEntry) {
    const message = withCause(`cannot serve the error page of service ${entry.serviceName}`, page.message);
    return [{ routeIds: [entry.id], message }];
  }
  pages.set(page.digest, page.content).set(identity, page.digest);
  return [];
}

const OWN_ERROR = `{ status 502:504 } !{ server_status gt 0 } !{ var(txn.path) -m str ${HEALTH_PATH} }`;

/** Comes before the rules that change responses. A page has the headers of the response that it replaces, so no rule runs twice. */
export const SKIP_FOR_PAGE = "http-after-response allow if { var(txn.page) -m found }";

/** No later rule applies to a page. */
export const SHOW_PAGE: readonly string[] = [
  `http-after-response set-var(txn.page) "var(txn.route),${routeField("identity")},${PAGES},${PAGES},b64dec" if ${OWN_ERROR}`,
  "http-after-response lua.error_page if { var(txn.page) -m found }",
];

/** `http-error` cannot send a page from a map, because its formats escape line breaks. */
export const PAGES_SCRIPT = `core.register_action("error_page", { "http-after-res" }, function(txn)
  local headers = txn.http:res_get_headers()
  headers["content-type"], headers["cache-control"] = { "text/html; charset=utf-8" }, { "no-store" }
  -- txn:done replaces the response and then aborts the rules, which at this stage would add a 500.
  pcall(txn.done, txn, { status = txn.f:status(), headers = headers, body = txn:get_var("txn.page") })
  return act.STOP
end)
`;
