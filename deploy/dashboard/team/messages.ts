// The messages between a manager's daemon and the process that serves its dashboard. The process has no authority of its
// own: it gets a connection only for a ticket, which the daemon issues when a user requests a link or signs in through the
// identity provider.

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
  /** Tells routers to send a browser to this manager. */
  readonly managerPath: string;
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
  | { readonly type: "link"; readonly id: number; readonly ticket: string; readonly user: string }
  | { readonly type: "revoke"; readonly ticket: string; readonly reason: string }
  /** `text` is JSON, or the message of an error. */
  | { readonly type: "sso"; readonly id: number; readonly isError: boolean; readonly text: string }
  /** Comes with a socket. */
  | { readonly type: "connection"; readonly id: number }
  | ({ readonly type: "rejected"; readonly id: number } & ErrorData);

export type ServerMessage =
  | { readonly type: "listening" }
  | { readonly type: "failed"; readonly message: string }
  /** Answers "ping" or "link". */
  | { readonly type: "reply"; readonly id: number; readonly text: string }
  /** `body` is what a page at `origin` sent. The daemon always answers. */
  | { readonly type: "sso"; readonly id: number; readonly origin: string; readonly body: string }
  /** A session of the ticket has ended. */
  | { readonly type: "sign-out"; readonly ticket: string }
  | { readonly type: "connect"; readonly id: number; readonly ticket: string };
