// The messages between a manager's daemon and the process that serves its dashboard. The process has no authority of its
// own: it gets a connection only for a ticket, which the daemon issues when a user requests a link. The daemon imports
// only these types.

import type { ErrorCode } from "../../../proto/base/errors.ts";

/** In PEM format. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface Settings {
  readonly listen: { readonly host: string; readonly port: number };
  /** Links use the first. */
  readonly origins: readonly string[];
  /** For the page's header. */
  readonly cluster: string;
}

export type DaemonMessage =
  | { readonly type: "start"; readonly settings: Settings; readonly tls: Certificate }
  | { readonly type: "certificate"; readonly tls: Certificate }
  | { readonly type: "ping"; readonly id: number }
  | { readonly type: "link"; readonly id: number; readonly ticket: string }
  | { readonly type: "revoke"; readonly ticket: string; readonly reason: string }
  /** Comes with a socket. */
  | { readonly type: "connection"; readonly id: number }
  | { readonly type: "rejected"; readonly id: number; readonly code: ErrorCode; readonly message: string };

export type ServerMessage =
  | { readonly type: "listening" }
  | { readonly type: "failed"; readonly message: string }
  /** Answers "ping" or "link". */
  | { readonly type: "reply"; readonly id: number; readonly text: string }
  | { readonly type: "connect"; readonly id: number; readonly ticket: string };
