// Renders haproxy.cfg.

import { sha256Hex } from "../../../proto/base/sha256.ts";
import { LATENCY_BOUNDS_MS } from "../../../proto/model/routes/latency.ts";
import { BUFFERS, hostShare } from "./capacity.ts";
import { CERTIFICATE_LIST } from "./certificates.ts";
import { DASHBOARD_BACKEND } from "./dashboard.ts";
import type { Plan } from "./plan.ts";
import { FILTER_BACKENDS } from "./rules/filters.ts";
import { SEND_STEPS } from "./rules/hops.ts";
import { SUBREQUEST_FRONTEND } from "./rules/authenticate.ts";
import { REPEATABLE, UNANSWERED_TABLE } from "./rules/resend.ts";
import { backendRules, frontendRules } from "./rules/rules.ts";
import { LOAD_SCRIPTS, SCRIPTS } from "./scripts.ts";
import type { Ports, Settings } from "./settings.ts";
import { JAIL } from "../types.ts";

export const CONFIG_FILE = "haproxy.cfg";
/** For at least this long after a request, its backend's request rate is above zero. */
export const RECENT_MS = 3_000;
const SCHEMES = ["http", "https"];

/** What a worker was started with. It reports this as its description. */
export interface Layout extends Ports {
  /** Of everything that only a reload can change, except the number of backends. */
  readonly digest: string;
  readonly backendCount: number;
}

export function backendName(index: number): string {
  return `b${index}`;
}

export function isRouteBackend(name: string): boolean {
  return /^b\d+$/.test(name);
}

export function layoutOf(settings: Settings, backendCount: number): Layout {
  const digest = sha256Hex([...globals(settings), ...proxies(settings), ...Object.values(SCRIPTS)].join("\n")).slice(
    0,
    16,
  );
  return { digest, backendCount, httpPort: settings.httpPort, httpsPort: settings.httpsPort };
}

/** Parses the response to `show info`. */
export function parseLayout(info: string): Layout | undefined {
  const [, digest, count, http, https] = /^description: (\w+) (\d+) (\d+) (\d+)$/im.exec(info) ?? [];
  if (digest === undefined) return undefined;
  return { digest, backendCount: Number(count), httpPort: Number(http), httpsPort: Number(https) };
}

export function renderConfig(settings: Settings, layout: Layout, plan: Pick<Plan, "backends">): string {
  const lines = [
    ...globals(settings),
    ...hostShare().map((line) => `  ${line}`),
    `  description ${layout.digest} ${layout.backendCount} ${layout.httpPort} ${layout.httpsPort}`,
    ...proxies(settings),
  ];
  for (let index = 0; index < layout.backendCount; index++) {
    const name = backendName(index);
    lines.push(`backend ${name}`, "  use-server %[var(txn.server)] if { var(txn.server) -m found }");
    for (const server of plan.backends.get(name)?.servers ?? [])
      lines.push(
        `  server ${server.name} ${server.definition} weight ${server.weight}${server.enabled ? "" : " disabled"}`,
      );
  }
  return `${lines.join("\n")}\n`;
}

function section(title: string, lines: readonly string[]): string[] {
  return [title, ...lines.map((line) => `  ${line}`)];
}

function globals({ confinement }: Settings): string[] {
  return section("global", [
    ...confinement,
    ...BUFFERS,
    "tune.stick-counters 4",
    // With SO_REUSEPORT, another program's port would be shared without an error.
    "noreuseport",
    "hard-stop-after 24h",
    "mworker-max-reloads 50",
    "ssl-default-bind-options ssl-min-ver TLSv1.2",
    "ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20",
    "ssl-load-extra-files none",
    ...LOAD_SCRIPTS,
  ]);
}

function proxies(settings: Settings): string[] {
  return [
    ...section("defaults", DEFAULTS),
    ...section("frontend web", [
      ...listeners(settings),
      ...(settings.accessLog ? ACCESS_LOG : []),
      ...frontendRules(settings),
    ]),
    ...section("backend next", NEXT),
    ...Object.entries(FILTER_BACKENDS).flatMap(([name, lines]) => section(`backend ${name}`, [...lines, ...NEXT])),
    ...section("frontend auth", SUBREQUEST_FRONTEND),
    ...section("backend requests", [
      `stick-table type string len 15 size 100k store conn_cur,http_req_cnt,gpc0,gpc1,http_req_rate(${RECENT_MS})`,
    ]),
    ...section("backend held", ["stick-table type string len 15 size 100k expire 10s store conn_cur"]),
    ...section("backend unanswered", [UNANSWERED_TABLE]),
    ...section("backend latency", [
      `stick-table type string len 150 size 100k store gpc(${LATENCY_BOUNDS_MS.length + 1})`,
    ]),
    // All later backends share these rules.
    ...section("defaults routes", [...DEFAULTS, ...backendRules(settings)]),
    ...(settings.dashboard === undefined ? [] : section(`backend ${DASHBOARD_BACKEND}`, settings.dashboard.lines)),
  ];
}

function listeners({ addresses, httpPort, httpsPort }: Settings): string[] {
  return [
    ...addresses.flatMap((address) => {
      const family = address.includes(":") ? " v6only" : "";
      return [
        `bind ${address}:${httpPort}${family}`,
        `bind ${address}:${httpsPort}${family} ssl crt-list ${CERTIFICATE_LIST} alpn h2,http/1.1`,
      ];
    }),
    // Only root and the workers can enter the directory.
    ...SCHEMES.map((scheme) => `bind unix@${JAIL}/${scheme}.sock mode 666 accept-proxy name next-${scheme}`),
  ];
}

const DEFAULTS = [
  "mode http",
  "balance roundrobin",
  "timeout connect 2s",
  "timeout http-request 30s",
  "timeout http-keep-alive 2m",
  "timeout client 15m",
  "timeout client-fin 30s",
  "timeout server 1h",
  "timeout tunnel 1h",
  // Only failed connections are retried. Retries of sent requests would multiply with those of the client.
  "retries 3",
  "option redispatch 1",
  // Detects a lost task even without the daemon. tcp-ut would also cut uploads to a task that is slow to read.
  "option srvtcpka",
  "srvtcpka-idle 5s",
  "srvtcpka-intvl 2s",
  "srvtcpka-cnt 4",
  "option abortonclose",
  "option http-no-delay",
  "option idle-close-on-response",
];

/** The socket tells the current worker the scheme, and the PROXY protocol the client. gRPC needs HTTP/2 on every hop. */
const NEXT = [
  // Each request has its own connection. On a shared one, an unread response would block all others.
  "default-server max-reuse 0 pool-max-conn 0",
  // This is the client that the second pass tells to resend a request.
  "retry-on conn-failure empty-response",
  `http-request disable-l7-retry unless ${REPEATABLE}`,
  "no option redispatch",
  "acl tls ssl_fc",
  "acl tls so_name -m str next-https",
  "acl h2 req.fhdr(content-type) -m reg '^application/grpc($|[+;])'",
  "use-server https-h2 if tls h2",
  "use-server https if tls",
  "use-server http-h2 if h2",
  "use-server http if TRUE",
  ...SCHEMES.flatMap((scheme) => [
    `server ${scheme} unix@/${scheme}.sock send-proxy-v2 ${SEND_STEPS}`,
    `server ${scheme}-h2 unix@/${scheme}.sock send-proxy-v2 ${SEND_STEPS} proto h2`,
  ]),
];

/** One JSON object for each request. Query strings are left out, because they often hold credentials. */
const ACCESS_LOG = [
  "log stdout len 4096 format raw local0",
  "option dontlognull",
  "http-request set-log-level silent if { stopping }",
  `log-format '{${[
    '"time":"%[date,utime(%Y-%m-%dT%H:%M:%SZ)]"',
    '"client":"%[var(txn.client)]"',
    '"peer":"%ci"',
    '"scheme":"%[var(txn.scheme)]"',
    '"method":"%[capture.req.method,json(utf8s)]"',
    '"host":"%[var(txn.host),json(utf8s)]"',
    '"path":"%[var(txn.path),bytes(0,512),json(utf8s)]"',
    '"status":%ST',
    '"bytes":%B',
    '"ms":%Ta',
    '"task":"%[srv_name,field(2,.)]"',
    '"termination":"%ts"',
  ].join(",")}}'`,
];
