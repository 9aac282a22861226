// Basic and forward authentication. A request goes on only if a Lua action has set txn.verdict to admit it.

import { sha256Hex } from "../../../../proto/base/sha256.ts";
import { hasLogin } from "../../../../proto/model/routes/routes.ts";
import { JAIL } from "../../types.ts";
import { AUTH_HEADER, AUTH_SOCKET } from "../auth/forward-script.ts";
import { routeOption } from "../maps.ts";
import type { OptionModule } from "../option-module.ts";
import { PASS_ON, WAIT_FOR_TASK } from "./hold.ts";
import { ROUTE_CHANGING, respond } from "./respond.ts";

const UNAVAILABLE = "authentication is unavailable";
const CHALLENGE = respond(401, "unauthorized", `hdr www-authenticate 'Basic realm="tsswarm", charset="UTF-8"'`);

/** Gives a route with authentication an option set of its own, which lasts only while the route has its backend. */
export const authenticatedRoute: OptionModule = ({ config, id }, { backendOf }) =>
  config === undefined || !hasLogin(config)
    ? undefined
    : { flags: "", values: { route: sha256Hex(`${id} ${backendOf(id)}`) } };

/** During a wait, a password may be removed or the backend given to another route. Such a request starts again. */
function restartIfOutdated(flag: string): string[] {
  return [`http-request set-var(txn.backend) str(next) if ${flag} !has_login_options`, ...PASS_ON];
}

const BASIC = [
  // With a second header or value, the task could read another user than the one that was verified.
  "acl credentials req.fhdr(authorization) -m reg -i '^basic [a-z0-9+/]{2,1400}={0,2}$'",
  "http-request set-var(req.user) http_auth_user,hex if basicAuth credentials { req.fhdr_cnt(authorization) eq 1 }",
  `${CHALLENGE} if basicAuth !{ var(req.user) -m found }`,
  `http-request set-var(req.hash) ${routeOption("user:", "req.user")} if basicAuth`,
  `http-request set-var(req.decoy) ${routeOption("decoy")} if basicAuth`,
  "http-request set-var(req.network) var(txn.client),ipmask(32,64) if basicAuth",
  "http-request lua.basic-auth if { var(req.decoy) -m found }",
  ...restartIfOutdated("basicAuth"),
  `${CHALLENGE} if { var(txn.verdict) -m str wrong }`,
  `${respond(429, "too many logins", "hdr retry-after 5")} if { var(txn.verdict) -m str busy }`,
  `${respond(503, UNAVAILABLE)} if basicAuth !admitted`,
];

const FORWARD = [
  // The service may have rules for paths, and must not take "/public/../admin" or "//admin/public" for a public one.
  String.raw`acl loses_segment var(txn.path) -m reg -i '^//|(/|\\|%2f|%5c)([.]|%2e){1,2}($|[/;\\]|%2f|%3b|%5c)'`,
  `${respond(400, "ambiguous path")} if forwardAuth loses_segment`,
  "http-request unset-var(txn.verdict)",
  `http-request set-var(txn.auth_headers) ${routeOption("auth-headers")},b64dec if forwardAuth`,
  `http-request set-var(req.auth_tasks) ${routeOption("auth-backend")},nbsrv if forwardAuth`,
  `http-request set-var(req.auth_request) ${routeOption("auth-request")},b64dec if forwardAuth`,
  "http-request lua.forward-auth if { var(req.auth_request) -m found }",
  ...restartIfOutdated("forwardAuth"),
  `${respond(503, UNAVAILABLE)} if forwardAuth !admitted`,
];

export const AUTHENTICATE: readonly string[] = [
  "acl admitted var(txn.verdict) -m str admitted",
  `acl has_login_options "${routeOption("route")}" -m found`,
  // A worker may start between the writes of two maps. Its requests would then start again without end.
  `${ROUTE_CHANGING} if basicAuth !has_login_options || forwardAuth !has_login_options`,
  ...BASIC,
  ...FORWARD,
];

/** For backends, because a request that is passed on to another worker must still have the client's headers. */
export const IDENTIFY: readonly string[] = [
  "http-request lua.identify if forwardAuth",
  `${respond(431, "the authentication headers are too large")} if forwardAuth !{ var(txn.verdict) -m str identified }`,
];

/** For backends. A subrequest's headers are already complete. */
export const SKIP_SUBREQUESTS = "http-request allow if { var(txn.subrequest) -m found }";

/**
 * Subrequests count as traffic of the authentication service, and wait for its tasks. Invariant: they are never passed
 * on to the main frontend, where a default host's 200 would admit the client.
 */
export const SUBREQUEST_FRONTEND: readonly string[] = [
  `bind unix@${JAIL}/${AUTH_SOCKET} mode 666`,
  "acl empty var(txn.backend),nbsrv eq 0",
  `acl hold "${routeOption("auth-holds")}" -m found`,
  "http-request set-var(txn.subrequest) bool(1)",
  `http-request set-var(txn.options) req.fhdr(${AUTH_HEADER})`,
  `http-request del-header ${AUTH_HEADER}`,
  `http-request set-var(txn.backend) ${routeOption("auth-backend")}`,
  ...WAIT_FOR_TASK,
  "http-request set-var(txn.start) date(0,ms)",
  `http-response set-header ${AUTH_HEADER} 1`,
  "use_backend %[var(txn.backend)]",
];
