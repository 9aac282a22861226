// The dashboard's server: the page's files, and a WebSocket for signed-in users.

import { once } from "node:events";
import { type Server, createServer } from "node:http";
import { Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { WebSocketServer } from "ws";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import { MAX_MESSAGE_BYTES, SIGN_IN_FRAGMENT } from "../api/protocol.ts";
import type { Access } from "./access.ts";
import { Account } from "./account.ts";
import { ASSETS_DIR, loadAssets } from "./http/assets.ts";
import { Connections } from "./http/connections.ts";
import { Origins, isLoopbackHost } from "./http/origins.ts";
import { rejectUpgrade, serveRequest, upgradeProblem } from "./http/requests.ts";
import { PageSocket } from "./http/socket.ts";
import { type AccountCalls, Sessions } from "./sessions.ts";

export interface DashboardOptions {
  /** Port 0 picks a free one. */
  readonly listen: { readonly host: string; readonly port: number };
  /** PEM. Without it, the address must be a loopback address. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  /** The origins that browsers may use, such as "https://m1.example.com:9443", besides the loopback names. */
  readonly origins?: readonly string[] | undefined;
}

export interface Dashboard {
  /** Returns a one-time link. Links for the same Access object share one watch. `origin` defaults to the first. */
  link(access: Access, origin?: string): string;
  /** Replaces the certificate for new connections. */
  setCertificate(tls: NonNullable<DashboardOptions["tls"]>): void;
  close(): Promise<void>;
}

export interface DashboardDependencies {
  readonly clock?: Clock;
  readonly assetsDir?: string;
  readonly accountOf?: (access: Access) => AccountCalls;
}

const TIMEOUTS = { headersTimeout: 10_000, requestTimeout: 10_000, connectionsCheckingInterval: 2_000 };
const HANDSHAKE_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 30_000;
const LISTEN_FIXES: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process uses the port; stop it or choose another port",
  EACCES: "permission denied; choose a port above 1023",
  EADDRNOTAVAIL: "this host does not have the address; choose one of its addresses",
};

export async function openDashboard(
  { listen, origins: configured = [], tls }: DashboardOptions,
  {
    accountOf = (access) => new Account(access),
    assetsDir = ASSETS_DIR,
    clock = systemClock,
  }: DashboardDependencies = {},
): Promise<Dashboard> {
  const host = listen.host.includes(":") ? `[${listen.host}]` : listen.host;
  if (tls === undefined && !isLoopbackHost(host))
    throw invalid(`cannot serve the dashboard on "${host}" without TLS: use a loopback address or a certificate`);
  const scheme = tls === undefined ? "http:" : "https:";
  const origins = new Origins(scheme, configured);
  const assets = loadAssets(assetsDir);
  const sessions = new Sessions(clock, accountOf);
  const connections = new Connections();
  const sockets = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: MAX_MESSAGE_BYTES });
  const server: Server =
    tls === undefined
      ? createServer(TIMEOUTS)
      : withCertificate(() => new TlsServer({ ...TIMEOUTS, ...tls, handshakeTimeout: HANDSHAKE_TIMEOUT_MS }));
  server.setTimeout(IDLE_TIMEOUT_MS);
  server.on("connection", (socket) => connections.add(socket));
  server.on("request", (request, response) => void serveRequest({ assets, origins }, request, response));
  server.on("upgrade", (request, transport, head) => {
    const problem = upgradeProblem(origins, request);
    const onSignIn = (): void => connections.signedIn(request.socket);
    if (problem !== undefined) rejectUpgrade(transport, problem);
    else
      sockets.handleUpgrade(request, transport, head, (socket) =>
        new PageSocket({ socket, transport, sessions, clock, script: assets.script, onSignIn }).start(),
      );
  });
  try {
    await once(server.listen(listen), "listening");
  } catch (cause) {
    const fix = LISTEN_FIXES[(cause as NodeJS.ErrnoException).code ?? ""] ?? errorText(cause);
    throw new SwarmError("FailedPrecondition", `the dashboard cannot listen on ${host}:${listen.port}: ${fix}`, {
      cause,
    });
  }
  // A failed accept, as without file descriptors, loses only that connection, and the page connects again.
  server.on("error", () => undefined);
  const own = `${scheme}//${isLoopbackHost(host) ? host : "localhost"}:${(server.address() as AddressInfo).port}`;
  return {
    link: (access, origin = configured[0] ?? own) =>
      `${origins.checked(origin)}/${SIGN_IN_FRAGMENT}${sessions.createLink(access)}`,
    setCertificate: (next) => {
      if (!(server instanceof TlsServer)) throw invalid("cannot set a certificate: the dashboard does not use TLS");
      withCertificate(() => server.setSecureContext(next));
    },
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      sessions.close();
      connections.close();
      await closed;
    },
  };
}

function withCertificate<T>(use: () => T): T {
  try {
    return use();
  } catch (cause) {
    const message = `invalid certificate or key for the dashboard (${errorText(cause)}): supply a matching pair as PEM`;
    throw new SwarmError("InvalidArgument", message, { cause });
  }
}
