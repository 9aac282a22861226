// The rules for requests and responses. They look routes up in maps, so their number does not depend on the number of routes.

import { LATENCY_BOUNDS_MS } from "../../../proto/model/routes/latency.ts";
import { HOLD_REQUESTS_MAX } from "./hold.ts";
import { FLAGS, HEALTH_KEYS, NO_ALLOW_LIST, SHARE_UNITS, mapFile, routeField } from "./maps.ts";
import type { Settings } from "./settings.ts";

const HEALTH_PATH = "/.well-known/tsswarm/health";
const CHALLENGE_PATH = "/.well-known/acme-challenge/";
const COOKIE = "tsswarm_task";
/** How many trusted proxies may be in front of the one that connects. */
const PROXY_HOPS_MAX = 3;
/** Coprime with SHARE_UNITS and near its golden section, which spreads a canary's requests evenly and without a short period. */
const SHARE_STEP = 6_181;

const ROUTES = `map_beg(${mapFile("routes")})`;
const STATE = `map_str(${mapFile("state")})`;
const SERVERS = `map_str(${mapFile("servers")})`;

export function frontendRules(settings: Settings): string[] {
  const isProxied = settings.trustedProxies.length > 0;
  return [
    ...commonAcls(settings),
    "acl routed var(txn.route) -m found",
    "acl empty var(txn.backend),nbsrv eq 0",
    ...settings.trustedProxies.map((range) => `acl client_is_proxy var(txn.client) -m ip ${range}`),
    ...(isProxied && settings.proxyProtocol ? ["tcp-request connection expect-proxy layer4 if proxy"] : []),
    ...PASS_ON,
    ...client(isProxied),
    ...SHORTCUT,
    ...WELL_KNOWN,
    ...NO_TUNNELS,
    ...FIND_ROUTE,
    ...FOLDED,
    ...admit(settings),
    ...HOLD,
    ...CHOOSE_SERVER,
    "use_backend %[var(txn.backend)]",
  ];
}

/** For the backends of routes. They apply to every request that the frontend admits. */
export function backendRules(settings: Settings): string[] {
  return [
    ...commonAcls(settings),
    "http-request disable-l7-retry unless { method GET HEAD OPTIONS }",
    ...forwardedHeaders(settings),
    "http-request set-var(txn.start) date(0,ms)",
    ...RESPONSE,
  ];
}

function commonAcls({ trustedProxies }: Settings): string[] {
  return [
    ...Object.entries(FLAGS).map(([name, letter]) => `acl ${name} var(txn.flags) -m sub ${letter}`),
    "acl tls ssl_fc",
    "acl tls so_name -m str next-https",
    ...trustedProxies.map((range) => `acl proxy src ${range}`),
  ];
}

function respond(status: number, text: string): string {
  return `http-request return status ${status} content-type text/plain hdr cache-control no-store string "${text}\\n"`;
}

/** An old worker's routes are outdated, so it passes requests unchanged to the current one. */
const PASS_ON = [
  "http-request set-var(txn.backend) str(next) if { stopping }",
  "http-request allow if { var(txn.backend) -m str next }",
];

const TRACK = "http-request track-sc0 var(txn.backend) table requests";

/**
 * Most requests need none of the later rules, and evaluating those costs about a tenth of a request's CPU time. Every
 * well-known path is unusual, and a route with any other flag never takes the shortcut.
 */
const SHORTCUT = [
  `acl valid_host req.fhdr(host) -m reg '^([A-Za-z0-9_.-]+|\\[[0-9A-Fa-f:.]+\\])(:[0-9]*)?$'`,
  String.raw`acl unusual_path var(txn.path) -m reg '[%;#\\]|/[/.]|^[^/]'`,
  "http-request set-var(txn.host) req.fhdr(host),field(1,:),rtrim(.),lower",
  "http-request set-var(txn.path) path",
  `http-request set-var(txn.route) var(txn.host),concat(:,txn.path,/),${ROUTES}`,
  `http-request set-var(txn.backend) "var(txn.route),${routeField("backend")}"`,
  `acl no_options "var(txn.route),${routeField("flags")}" -m str -- - ${FLAGS.hold}`,
  `acl only_redirect "var(txn.route),${routeField("flags")}" -m str ${FLAGS.redirect} ${FLAGS.redirect}${FLAGS.hold}`,
  `http-request set-var(txn.short) bool(1) if ${["tls only_redirect", "no_options"]
    .map((route) => `${route} valid_host !unusual_path !empty !METH_CONNECT { req.fhdr_cnt(upgrade) eq 0 }`)
    .join(" || ")}`,
  `${TRACK} if { var(txn.short) -m found }`,
  "http-request allow if { var(txn.short) -m found }",
];

const WELL_KNOWN = [
  `acl health path ${HEALTH_PATH}`,
  `${respond(503, "draining")} if health { str(draining),${STATE} -m found }`,
  `${respond(503, "cut off from the cluster")} if health { str(${HEALTH_KEYS.failing}),${STATE} -m found }`,
  // Without its daemon, a router is healthy until it fails to connect a request to any task.
  "http-after-response set-var(proc.unreached) date if { status 503 } { var(txn.start) -m found } !{ var(txn.ms) -m found } !empty",
  `${respond(503, "outdated")} if health { str(${HEALTH_KEYS.lease}),${STATE},sub(proc.unreached) -m int lt 0 }`,
  `${respond(200, "ok")} if health`,
  `${respond(400, "invalid host")} unless valid_host`,
  `acl challenge var(txn.path) -m beg ${CHALLENGE_PATH}`,
  "http-request set-var(txn.token) path,field(4,/,0) if challenge",
  `http-request set-var(txn.answer) var(txn.host),concat(:,txn.token),map_str(${mapFile("challenges")}) if challenge`,
  `http-request return status 200 content-type text/plain lf-string %[var(txn.answer)] if { var(txn.answer) -m found }`,
  `${respond(404, "no such challenge")} if challenge`,
];

/**
 * Servers differ in how they decode a path, so a path must have the same route as it is written and as the most lenient
 * server reads it. Otherwise it could pass one route's allow-list and reach another's pages. Paths are never rewritten.
 */
const FIND_ROUTE = [
  "http-request set-var(txn.parent) var(txn.host),field(2,.,0) if !routed",
  `http-request set-var(txn.route) str(*.),concat(,txn.parent,:),concat(,txn.path,/),${ROUTES} if !routed`,
  `${respond(404, "no route for this host and path")} if !routed`,
  "acl unusual var(txn.unusual) -m found",
  "http-request set-var(txn.unusual) bool(1) if unusual_path",
  String.raw`http-request set-var(txn.plain) 'var(txn.path),url_dec,regsub("[\\\\]",/,g),regsub("[;#][^/]*",,g),regsub(//+,/,g)' if unusual`,
  `http-request set-var(txn.other) var(txn.host),concat(:,txn.plain,/),${ROUTES} if unusual`,
  `http-request set-var(txn.other) str(*.),concat(,txn.parent,:),concat(,txn.plain,/),${ROUTES} if unusual !{ var(txn.other) -m found }`,
  "acl ambiguous var(txn.plain) -m reg '/[.][.]?(/|$)'",
  String.raw`acl ambiguous var(txn.path) -m reg -i '%00|^[^/]|(;|%3b)[^/]*(%2f|%5c|\\)'`,
  "acl same var(txn.other),strcmp(txn.route) eq 0",
  `${respond(400, "ambiguous path")} if unusual ambiguous || unusual !same || unusual !{ var(txn.plain) -m found }`,
  `http-request set-var(txn.backend) "var(txn.route),${routeField("backend")}"`,
  `http-request set-var(txn.flags) "var(txn.route),${routeField("flags")}"`,
];

/** Some servers ignore case, so "/ADMIN" must not pass as "/" if "/admin" has an allow-list. */
const FOLDED = [
  "http-request set-var(txn.plain) var(txn.path) if folded !unusual",
  `acl same_list var(txn.list) -m str -- ${NO_ALLOW_LIST}`,
  `acl same_list "var(txn.route),${routeField("allowList")},strcmp(txn.list)" eq 0`,
  // A wildcard's route must also respect the paths of the requested host.
  ...[`var(txn.route),${routeField("host")}`, "var(txn.host)"].flatMap((host) => [
    `http-request set-var(txn.list) "${host},concat(:,txn.plain,/),lower,map_beg(${mapFile("folded")},${NO_ALLOW_LIST})" if folded`,
    `${respond(400, "ambiguous path")} if folded !same_list`,
  ]),
];

/** Requests inside a tunnel to a task would pass no rule. A WebSocket over HTTP/2 appears as a GET. */
const NO_TUNNELS = [
  `${respond(405, "method not allowed")} if METH_CONNECT`,
  "http-request del-header upgrade if { req.fhdr_cnt(upgrade) gt 0 } { req.hdr(upgrade) -i -m beg h2 }",
];

/** The client is the last address in X-Forwarded-For that is not a trusted proxy. */
function client(isProxied: boolean): string[] {
  const direct = [
    "http-request set-var(txn.client) src",
    "http-request set-var(txn.scheme) str(http)",
    "http-request set-var(txn.scheme) str(https) if tls",
  ];
  if (!isProxied) return direct;
  return [
    ...direct,
    ...Array.from(
      { length: PROXY_HOPS_MAX + 1 },
      (_, hop) => `http-request set-var(txn.client) req.hdr_ip(x-forwarded-for,-${hop + 1}) if client_is_proxy`,
    ),
    "http-request set-var(txn.scheme) req.hdr(x-forwarded-proto),lower if proxy { req.hdr(x-forwarded-proto) -i http https }",
  ];
}

function admit({ httpsPort }: Settings): string[] {
  const port = httpsPort === 443 ? "" : `:${httpsPort}`;
  return [
    `http-request set-var(txn.hex) 'var(txn.client),hex,regsub("^0{20}FFFF",)' if allowList`,
    "http-request set-var(txn.digits) var(txn.hex),length if allowList",
    `acl allowed "var(txn.route),${routeField("allowList")},concat(:,txn.digits,:),concat(,txn.hex),map_beg(${mapFile("allow")})" -m found`,
    `${respond(403, "this address is not allowed")} if allowList !allowed`,
    `http-request redirect location https://%[var(txn.host)]${port}%[pathq] code 308 if redirect !tls { var(txn.scheme) -m str http }`,
  ];
}

/** The agent does not reuse a backend while the table counts an open request for it. */
const HOLD = [
  TRACK,
  "http-request track-sc2 var(txn.backend) table held if hold empty",
  `http-request lua.hold if hold empty { sc2_conn_cur le ${HOLD_REQUESTS_MAX} }`,
  ...PASS_ON,
  "http-request set-var(txn.unserved) bool(1) if empty",
  "http-request sc-inc-gpc0(0) if { var(txn.unserved) -m found }",
  `${respond(503, "no task is serving this route")} if { var(txn.unserved) -m found }`,
];

/** A backend uses the server named in txn.server if it is enabled. A client sends the cookie with the longest path first. */
const CHOOSE_SERVER = [
  `http-request set-var(txn.share) "var(txn.route),${routeField("share")}" if canary`,
  `http-request set-var(txn.count) "var(txn.route),${routeField("canaries")}" if canary`,
  "http-request set-var(txn.pick) rand,mod(txn.count) if canary",
  `acl canary_turn sc0_http_req_cnt,mul(${SHARE_STEP}),mod(${SHARE_UNITS}),sub(txn.share) lt 0`,
  `http-request set-var(txn.server) var(txn.backend),concat(:,txn.pick),${SERVERS} if canary canary_turn`,
  `acl has_cookie req.fhdr(cookie) -m reg '(^|; *)${COOKIE}=[0-9a-f]{16}'`,
  `http-request set-var(txn.cookie) 'req.fhdr(cookie),regsub("^(.*?; *)??${COOKIE}=",),bytes(0,16)' if sticky has_cookie`,
  `http-request set-var(txn.server) var(txn.backend),concat(:,txn.cookie),${SERVERS} if sticky has_cookie`,
];

function forwardedHeaders({ httpPort, httpsPort, trustedProxies }: Settings): string[] {
  const isProxied = trustedProxies.length > 0;
  const unlessGiven = (name: string): string => (isProxied ? ` unless { req.fhdr(${name}) -m found }` : "");
  // Some servers treat underscores as hyphens.
  const forged = ["x-forwarded- -m beg", "x-forwarded_ -m beg", "x_forwarded -m beg", "forwarded"];
  return [
    ...forged.map((name) => `http-request del-header ${name}${isProxied ? " if !proxy" : ""}`),
    ...["x_real -m beg", "x-real_ip"].map((name) => `http-request del-header ${name}`),
    "http-request add-header x-forwarded-for %[src]",
    "http-request set-header x-real-ip %[var(txn.client)]",
    "http-request set-header x-forwarded-proto %[var(txn.scheme)]",
    `http-request add-header x-forwarded-host %[req.fhdr(host)]${unlessGiven("x-forwarded-host")}`,
    // Behind a proxy, the router's own port means nothing to the client.
    `http-request add-header x-forwarded-port ${httpsPort} if tls${isProxied ? " !proxy" : ""}`,
    `http-request add-header x-forwarded-port ${httpPort} if !tls${isProxied ? " !proxy" : ""}`,
  ];
}

const SET_COOKIE = `http-response add-header set-cookie "${COOKIE}=%[srv_name,field(3,.)]; Path=%[var(txn.route),${routeField("path")}]; HttpOnly; SameSite=Lax`;

const RESPONSE = [
  "acl stuck srv_name,field(3,.),strcmp(txn.cookie) eq 0",
  `${SET_COOKIE}; Secure" if sticky !stuck { var(txn.scheme) -m str https }`,
  `${SET_COOKIE}" if sticky !stuck { var(txn.scheme) -m str http }`,
  "http-response track-sc1 srv_name table latency",
  "http-response set-var(txn.ms) date(0,ms),sub(txn.start)",
  ...LATENCY_BOUNDS_MS.flatMap((boundMs, index) => [
    `http-response sc-inc-gpc(${index},1) if { var(txn.ms) -m int le ${boundMs} }`,
    `http-response allow if { var(txn.ms) -m int le ${boundMs} }`,
  ]),
  `http-response sc-inc-gpc(${LATENCY_BOUNDS_MS.length},1)`,
];
