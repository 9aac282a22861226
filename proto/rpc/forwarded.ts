// Headers that identify the original caller. A manager that forwards a call names the caller in one header, which is
// trusted only from managers, and access tables then apply to that caller. Local root callers name their user in
// another.

import { Metadata } from "@grpc/grpc-js";
import { SwarmError, invalid } from "../base/errors.ts";
import { LEVEL } from "../model/levels.ts";
import {
  type CallContext,
  type Caller,
  TYPED_NAMES_HEADER,
  USER_HEADER,
  sanitizeUserName,
  LEVEL_HEADER,
} from "./caller.ts";

const HEADER = "tsswarm-forwarded-from";
/** Large enough for a certificate. */
const LENGTH_MAX = 8_192;
/** The names must fit into a forwarded call's header. */
const TYPED_NAMES_LENGTH_MAX = 4_096;

/** Builds a call's headers, on behalf of `caller` if given. */
export function callerHeaders(caller: Caller | undefined, user?: string): Metadata {
  const headers = new Metadata();
  headers.set(LEVEL_HEADER, String(LEVEL));
  if (caller !== undefined) headers.set(HEADER, encodeURIComponent(JSON.stringify(caller)));
  if (user !== undefined) headers.set(USER_HEADER, Buffer.from(sanitizeUserName(user)));
  return headers;
}

/** The caller that a call is handled as. Throws PermissionDenied if a non-manager names another caller. */
export function originalCaller(
  caller: Caller,
  headers: Metadata,
): Pick<CallContext, "caller" | "forwardedBy" | "forwarderKeyHash"> {
  const [value] = headers.get(HEADER);
  if (value === undefined) {
    const [typed] = headers.get(TYPED_NAMES_HEADER);
    if (caller.kind === "user" && typeof typed === "string") {
      if (typed.length > TYPED_NAMES_LENGTH_MAX) throw invalid("too many stacks are confirmed at once");
      return { caller: { ...caller, typedNames: typed.split(" ") } };
    }
    const [user] = caller.kind === "local" ? headers.get(USER_HEADER) : [];
    return { caller: user === undefined ? caller : { kind: "local", user: sanitizeUserName(user.toString()) } };
  }
  if (caller.kind !== "node" || caller.role !== "manager")
    throw new SwarmError("PermissionDenied", "only a manager may forward a call on behalf of another caller");
  const original = typeof value === "string" && value.length <= LENGTH_MAX ? readCaller(value) : undefined;
  if (original === undefined)
    throw invalid("the forwarded call has no valid caller; check that all managers run the same version");
  return {
    caller: original,
    forwardedBy: caller.nodeId,
    ...(caller.keyHash !== undefined && { forwarderKeyHash: caller.keyHash }),
  };
}

/** Throws PermissionDenied for a forwarded call. For RPCs that a node may make only for itself. */
export function rejectForwarded({ forwardedBy }: CallContext): void {
  if (forwardedBy !== undefined)
    throw new SwarmError("PermissionDenied", `node ${forwardedBy} may not make this call on behalf of another caller`);
}

function readCaller(value: string): Caller | undefined {
  let read: Readonly<Record<string, unknown>>;
  try {
    read = Object(JSON.parse(decodeURIComponent(value))) as Readonly<Record<string, unknown>>;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof URIError) return undefined;
    throw error;
  }
  const { kind, addr, certificate, nodeId, role, clusterId, user, name, keyHash, typedNames } = read;
  if (kind === "local") return typeof user === "string" ? { kind, user: sanitizeUserName(user) } : { kind };
  if (typeof addr !== "string") return undefined;
  if (kind === "user") {
    if (typeof name !== "string" || typeof keyHash !== "string") return undefined;
    return { kind, name, keyHash, addr, ...(Array.isArray(typedNames) && { typedNames: typedNames.map(String) }) };
  }
  if (kind === "anonymous") return { kind, addr };
  if (kind === "expired") return typeof certificate === "string" ? { kind, addr, certificate } : undefined;
  const isRole = role === "worker" || role === "manager";
  if (kind !== "node" || !isRole || typeof nodeId !== "string" || typeof clusterId !== "string") return undefined;
  return { kind, nodeId, role, clusterId, addr, ...(typeof keyHash === "string" && { keyHash }) };
}
