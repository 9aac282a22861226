// The identity of an RPC caller. The listener determines it once per call, never from the request.

import { sanitizeLine } from "../base/sanitize.ts";
import type { NormalizedUser } from "../model/users/user.ts";

const USER_LENGTH_MAX = 128;

/** Only root can use the Unix socket. TLS callers are identified by their certificate, or are anonymous. */
export type Caller =
  /** `user` is only recorded and grants no permissions. Absent means root. A relayed caller came through the leader. */
  | { readonly kind: "local"; readonly user?: string; readonly isRelayed?: true }
  /** Proved that it holds the key. Each call looks up `keyHash`, which with single sign-on is the sign-in's ID. */
  | {
      readonly kind: "user";
      readonly name: string;
      readonly keyHash: string;
      readonly addr: string;
      /** The protected stacks that the user has confirmed for this call. They grant no permissions. */
      readonly typedNames?: readonly string[];
    }
  | { readonly kind: "anonymous"; readonly addr: string }
  /** The certificate has expired and is unverified. Code that relies on it must check its signature. */
  | { readonly kind: "expired"; readonly addr: string; readonly certificate: string }
  | {
      readonly kind: "node";
      readonly nodeId: string;
      readonly role: "worker" | "manager";
      readonly clusterId: string;
      /** When the certificate was issued, in Unix ms. Absent if another manager forwarded the call. */
      readonly certifiedAtMs?: number;
      /** Of the key that the caller proved. Absent within a process. */
      readonly keyHash?: string;
      /** The peer's host:port. */
      readonly addr: string;
    };

/** Sanitizes a user name for storage and display. */
export function sanitizeUserName(name: string): string {
  return sanitizeLine(name).slice(0, USER_LENGTH_MAX).toWellFormed();
}

/** The caller kinds used in access tables. */
export type CallerKind = "local" | "user" | "anonymous" | "expired" | "worker" | "manager";

export function callerKind(caller: Caller): CallerKind {
  return caller.kind === "node" ? caller.role : caller.kind;
}

export interface CallContext {
  /** Aborts when the caller disconnects, the deadline passes or the server stops. */
  readonly signal: AbortSignal;
  readonly caller: Caller;
  /** ID of the manager that forwarded the call on the caller's behalf. */
  readonly forwardedBy?: string;
  readonly forwarderKeyHash?: string | undefined;
  /** The stored user, once a user's call has been authorized. */
  readonly user?: NormalizedUser;
}

/** The header in which a caller sends its format level. */
export const LEVEL_HEADER = "tsswarm-level";

/** The header in which a local root caller names its user. */
export const USER_HEADER = "tsswarm-user-bin";

/** The header in which a user confirms protected stacks, with their names separated by spaces. */
export const TYPED_NAMES_HEADER = "tsswarm-confirm";
