// The messages between a manager's daemon and the process that serves its dashboard. The process has no authority of its
// own: it gets a connection only for a ticket, which the daemon issues when a user requests a link. The daemon imports
// only these types.

import type { ErrorData } from "../../../proto/base/errors.ts";

/** In PEM format. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface Settings {
  /** Undefined if only routers reach the dashboard. */
  readonly listen: { readonly host: string; readonly port: number } | undefined;
  /** Those of the listener, which its certificate must name. */
  readonly origins: readonly string[];
  /** Empty without a route. */
  readonly routeOrigins: readonly string[];
  /** What links start with: one of the origins, and a path. */
  readonly entry: string;
  /** For the page's header. */
  readonly cluster: string;
}

export type DaemonMessage =
  | {
      readonly type: "start";
      readonly settings: Settings;
      /** For the listener. */
      readonly tls: Certificate | undefined;
      /** For routers, which must present the certificate `ca`. */
      readonly routerTls: (Certificate & { readonly ca: string }) | undefined;
    }
  /** Comes with a router's socket. `hello` has the bytes that the daemon read from it, in Base64. */
  | { readonly type: "router"; readonly hello: string }
  | { readonly type: "certificate"; readonly tls: Certificate }
  | { readonly type: "ping"; readonly id: number }
  | { readonly type: "link"; readonly id: number; readonly ticket: string }
  | { readonly type: "revoke"; readonly ticket: string; readonly reason: string }
  /** Comes with a socket. */
  | { readonly type: "connection"; readonly id: number }
  | ({ readonly type: "rejected"; readonly id: number } & ErrorData);

export type ServerMessage =
  | { readonly type: "listening" }
  | { readonly type: "failed"; readonly message: string }
  /** Answers "ping" or "link". */
  | { readonly type: "reply"; readonly id: number; readonly text: string }
  | { readonly type: "connect"; readonly id: number; readonly ticket: string };
