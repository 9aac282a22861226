// Who is calling: decided once per call by the listener, never by what the request says.

import { plainLine } from "../base/plain-text.ts";

const USER_LENGTH_MAX = 128;

/** The unix socket is for root alone; TLS callers are what their certificate says, or nobody. */
export type Caller =
  /** `user` is for the record and gives no right; absent: root. */
  | { readonly kind: "local"; readonly user?: string }
  | { readonly kind: "anonymous"; readonly addr: string }
  /** It shows a certificate that was good once. Whether it is the cluster's is not known yet: who makes use of it checks its signature. */
  | { readonly kind: "expired"; readonly addr: string; readonly certificate: string }
  | {
      readonly kind: "node";
      readonly nodeId: string;
      readonly role: "worker" | "manager";
      readonly clusterId: string;
      /** Unix ms at which its certificate was made; absent: another manager passed the call on. */
      readonly certifiedAtMs?: number;
      /** host:port of the other end. */
      readonly addr: string;
    };

/** A user's name, fit to be stored and shown. */
export function userText(name: string): string {
  return plainLine(name).slice(0, USER_LENGTH_MAX).toWellFormed();
}

/** What access tables name. */
export type CallerKind = "local" | "anonymous" | "expired" | "worker" | "manager";

export function callerKind(caller: Caller): CallerKind {
  return caller.kind === "node" ? caller.role : caller.kind;
}

export interface CallContext {
  /** Aborts when the caller goes away, its deadline passes or the server stops. */
  readonly signal: AbortSignal;
  readonly caller: Caller;
  /** Id of the manager that passed the call on in the caller's name. */
  readonly forwardedBy?: string;
}
