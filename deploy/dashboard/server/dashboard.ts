// The dashboard's server: the page's files, and a WebSocket for signed-in users.

import { type Server, createServer } from "node:http";
import { Server as TlsServer } from "node:https";
import type { Socket } from "node:net";
import { WebSocketServer } from "ws";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import { MAX_MESSAGE_BYTES, SIGN_IN_FRAGMENT } from "../api/protocol.ts";
import type { Access } from "./access.ts";
import { Account } from "./account.ts";
import { ASSETS_DIR, loadAssets } from "./http/assets.ts";
import { Connections } from "./http/connections.ts";
import { type ListenAddress, listenOn, urlHost } from "./http/listen.ts";
import { Origins, isLoopbackHost } from "./http/origins.ts";
import { rejectUpgrade, serveRequest, upgradeProblem } from "./http/requests.ts";
import { PageSocket } from "./http/socket.ts";
import { type AnswerSso, ssoEndpoint } from "./http/sso.ts";
import { type AccountCalls, Sessions } from "./sessions.ts";

/** In PEM format. */
interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface DashboardOptions {
  /** Undefined if only routers connect. */
  readonly listen: ListenAddress | undefined;
  /** Without it, the address must be a loopback address. */
  readonly tls?: Certificate | undefined;
  /** For `acceptRouter`. Routers must present the certificate `ca`. */
  readonly routerTls?: (Certificate & { readonly ca: string }) | undefined;
  /** The origins that browsers may use, such as "https://m1.example.com:9443", besides the loopback names. */
  readonly origins?: readonly string[] | undefined;
  /** Only a manager offers single sign-on. */
  readonly sso?: AnswerSso | undefined;
}

export interface Dashboard {
  /**
   * Returns a one-time link. Links for the same Access object share one watch. `entry` is an origin with an optional
   * path, and defaults to the first origin. `onEnd` is called when the session that the link starts has ended.
   */
  link(access: Access, entry?: string, onEnd?: () => void): string;
  /** Replaces the listener's certificate for new connections. */
  setCertificate(tls: Certificate): void;
  /** Serves a router's connection, from which the bytes `hello` have already been read. */
  acceptRouter(socket: Socket, hello: Buffer): void;
  close(): Promise<void>;
}

export interface DashboardDependencies {
  readonly clock?: Clock;
  readonly assetsDir?: string;
  readonly accountOf?: (access: Access) => AccountCalls;
}

const TIMEOUTS = { headersTimeout: 10_000, requestTimeout: 10_000, connectionsCheckingInterval: 2_000 };
const TLS_TIMEOUTS = { ...TIMEOUTS, handshakeTimeout: 10_000 };
const IDLE_TIMEOUT_MS = 30_000;
const MUTUAL_TLS = { requestCert: true, rejectUnauthorized: true, minVersion: "TLSv1.3" } as const;

export async function openDashboard(
  { listen, origins: configured = [], routerTls, sso, tls }: DashboardOptions,
  {
    accountOf = (access) => new Account(access),
    assetsDir = ASSETS_DIR,
    clock = systemClock,
  }: DashboardDependencies = {},
): Promise<Dashboard> {
  const host = listen === undefined ? "localhost" : urlHost(listen);
  if (tls === undefined && !isLoopbackHost(host))
    throw invalid(`cannot serve the dashboard on "${host}" without TLS: use a loopback address or a certificate`);
  const scheme = tls === undefined ? "http:" : "https:";
  const origins = new Origins(scheme, configured);
  const assets = loadAssets(assetsDir);
  const sessions = new Sessions(clock, accountOf);
  const connections = new Connections();
  const sockets = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: MAX_MESSAGE_BYTES });
  const serve = (server: Server, isRouted = false): Server => {
    const site = { assets, origins, sso: sso && ssoEndpoint(sso, clock, isRouted) };
    return server
      .setTimeout(IDLE_TIMEOUT_MS)
      .on("connection", (socket) => connections.add(socket))
      .on("request", (request, response) => void serveRequest(site, request, response))
      .on("upgrade", (request, transport, head) => {
        const problem = upgradeProblem(origins, request);
        const onSignIn = (): void => connections.signedIn(request.socket);
        if (problem !== undefined) rejectUpgrade(transport, problem);
        else
          sockets.handleUpgrade(request, transport, head, (socket) =>
            new PageSocket({ socket, transport, sessions, clock, script: assets.script, onSignIn }).start(),
          );
      });
  };
  const server = serve(
    tls === undefined ? createServer(TIMEOUTS) : withCertificate(() => new TlsServer({ ...TLS_TIMEOUTS, ...tls })),
  );
  const routed = routerTls && serve(new TlsServer({ ...TLS_TIMEOUTS, ...routerTls, ...MUTUAL_TLS }), true);
  const port = listen === undefined ? 0 : await listenOn(server, listen);
  const own = `${scheme}//${isLoopbackHost(host) ? host : "localhost"}:${port}`;
  return {
    link: (access, entry = configured[0] ?? own, onEnd) =>
      `${origins.checked(entry)}${new URL(entry).pathname}${SIGN_IN_FRAGMENT}${sessions.createLink(access, onEnd)}`,
    setCertificate: (next) => {
      if (!(server instanceof TlsServer)) throw invalid("cannot set a certificate: the dashboard does not use TLS");
      withCertificate(() => server.setSecureContext(next));
    },
    acceptRouter: (socket, hello) => {
      socket.on("error", () => socket.destroy()).unshift(hello);
      if (routed === undefined) socket.destroy();
      else routed.emit("connection", socket);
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
