// The messages on the dashboard's WebSocket, as JSON. One socket carries all of a page's views and streams.

import type { ErrorCode } from "../../../proto/base/errors.ts";
import type { Patch } from "./patch.ts";

export const SOCKET_PATH = "/socket";
/** A sign-in link ends with `/#sign-in=TOKEN`. Browsers send a fragment to no server. */
export const SIGN_IN_FRAGMENT = "#sign-in=";

export type Params = Readonly<Record<string, string>>;

export interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
}

export type PageMessage =
  /** The first message. A link is exchanged for a session. */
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
  | { readonly type: "welcome"; readonly session: string }
  | { readonly type: "signed-out"; readonly reason: string }
  /** Changes a view's ViewState, which starts as undefined. */
  | { readonly type: "patch"; readonly id: number; readonly patch: Patch }
  | { readonly type: "item"; readonly id: number; readonly value: unknown }
  | { readonly type: "end"; readonly id: number; readonly error?: Failure | undefined };

/** After a temporary error, the last value remains. Both are absent until the first result. */
export interface ViewState<T> {
  readonly value?: T | undefined;
  readonly error?: Failure | undefined;
}
