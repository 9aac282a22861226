// The messages on the dashboard's WebSocket, as JSON. One socket carries all of a page's views and streams.

import type { ErrorCode } from "../../../proto/base/errors.ts";
import type { Patch } from "./patch.ts";

export const SOCKET_PATH = "/socket";
/** A sign-in link ends with `/#sign-in=TOKEN`. Browsers send a fragment to no server. */
export const SIGN_IN_FRAGMENT = "#sign-in=";
/** Fits a stack file of 1 MiB with JSON's escapes. */
export const MAX_MESSAGE_BYTES: number = 3 * 1024 * 1024;
export const HEARTBEAT_MS = 5_000;

export type Params = Readonly<Record<string, string>>;

export interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
}

export type PageMessage =
  /**
   * Another process may have taken the port, so the server must prove that it knows a session before the page sends its
   * token. With H as SHA-256 in hex, `sessionId` is H(token), and the proof is H(H("proof:" + token) + nonce).
   */
  | { readonly type: "challenge"; readonly sessionId: string; readonly nonce: string }
  /** Signs in. A link is exchanged for a session. */
  | { readonly type: "hello"; readonly session?: string | undefined; readonly link?: string | undefined }
  | { readonly type: "sign-out" }
  /** With `atMs`, the view shows the cluster as it was then. */
  | {
      readonly type: "view";
      readonly id: number;
      readonly name: string;
      readonly params: Params;
      readonly atMs?: number | undefined;
    }
  | { readonly type: "stream"; readonly id: number; readonly name: string; readonly params: Params }
  | { readonly type: "input"; readonly id: number; readonly value: unknown }
  /** Sent for each patch and item. The server pauses a call while too many are unacknowledged. */
  | { readonly type: "ack"; readonly id: number }
  | { readonly type: "close"; readonly id: number };

export type ServerMessage =
  /** Empty for an unknown session. */
  | { readonly type: "proof"; readonly proof: string }
  /** `script` is the path of the page's script, which differs between versions. `user` identifies the user. */
  | { readonly type: "welcome"; readonly session: string; readonly user: string; readonly script: string }
  | { readonly type: "signed-out"; readonly reason: string }
  /** A limit was reached. The link or session remains valid. */
  | { readonly type: "full"; readonly reason: string }
  /** Scripts cannot see a WebSocket's own pings. */
  | { readonly type: "heartbeat" }
  /** Changes a view's ViewState, which starts as undefined. */
  | { readonly type: "patch"; readonly id: number; readonly patch: Patch }
  | { readonly type: "item"; readonly id: number; readonly value: unknown }
  | { readonly type: "end"; readonly id: number; readonly error?: Failure | undefined };

/** After a temporary error, the last value remains. Both are absent until the first result. */
export interface ViewState<T> {
  readonly value?: T | undefined;
  readonly error?: Failure | undefined;
}
