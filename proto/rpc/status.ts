// Converts SwarmErrors to and from gRPC statuses. Trailers carry the exact code and the reason, so that both ends throw
// the same error. It does not import grpc-js, because most CLI commands run without it.

import type { IncomingHttpHeaders } from "node:http2";
import { unescape } from "node:querystring";
import { type ErrorCode, SwarmError, errorData, errorText, isSwarmError } from "../base/errors.ts";
import { because } from "../base/reason.ts";
import { describeConnectionError } from "./connection-error.ts";
import { REASON_HEADER, reasonHeader, receivedReason } from "./reason-header.ts";

const TRAILER = "tsswarm-code";

export const STATUS = {
  CANCELLED: 1,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  UNAUTHENTICATED: 16,
} as const;

const GRPC_STATUS: Readonly<Record<ErrorCode, number>> = {
  InvalidArgument: STATUS.INVALID_ARGUMENT,
  NotFound: STATUS.NOT_FOUND,
  AlreadyExists: STATUS.ALREADY_EXISTS,
  FailedPrecondition: STATUS.FAILED_PRECONDITION,
  OutOfSequence: STATUS.ABORTED,
  PermissionDenied: STATUS.PERMISSION_DENIED,
  Unauthenticated: STATUS.UNAUTHENTICATED,
  NotLeader: STATUS.FAILED_PRECONDITION,
  Unavailable: STATUS.UNAVAILABLE,
  ResourceExhausted: STATUS.RESOURCE_EXHAUSTED,
  DeadlineExceeded: STATUS.DEADLINE_EXCEEDED,
  Cancelled: STATUS.CANCELLED,
  Internal: STATUS.INTERNAL,
};

/** Keeps the message within the header size limit, with room for other headers. */
const MESSAGE_LENGTH_MAX = 4096;

interface WireError {
  readonly code: number;
  readonly details: string;
  readonly metadata: { get(name: string): readonly unknown[] };
}

/**
 * Converts a thrown value to a status. Anything but a SwarmError is a bug and is sent as Internal with only its
 * message.
 */
export function statusOf(error: unknown): Omit<WireError, "metadata"> & { readonly trailers: IncomingHttpHeaders } {
  const { code, message, reason } = errorData(error);
  return {
    code: GRPC_STATUS[code],
    details: message.slice(0, MESSAGE_LENGTH_MAX),
    trailers: { [TRAILER]: code, [REASON_HEADER]: reasonHeader(reason) },
  };
}

/** Reads the trailers of a call that did not use the gRPC library. Returns undefined if it succeeded. */
export function statusFromHeaders(trailers: IncomingHttpHeaders, peer: string): SwarmError | undefined {
  const { "grpc-status": code, "grpc-message": message = "" } = trailers;
  if (code === "0") return undefined;
  const metadata = { get: (name: string) => [trailers[name]] };
  return fromWire({ code: Number(code), details: unescape(String(message)), metadata }, peer);
}

/** Converts a call's failure to a SwarmError. `peer` names the server in connection errors. */
export function fromWire(error: unknown, peer: string): SwarmError {
  if (isSwarmError(error)) return error;
  const wire = error as Partial<WireError>;
  const exact = wire.metadata?.get(TRAILER)[0];
  const message = wire.details ?? errorText(error);
  if (typeof exact === "string" && exact in GRPC_STATUS) {
    const code = exact as ErrorCode;
    return new SwarmError(code, message, {
      reason: receivedReason(wire.metadata?.get(REASON_HEADER)[0]),
    });
  }
  switch (wire.code) {
    case STATUS.UNAVAILABLE:
      return new SwarmError("Unavailable", `Cannot connect to ${peer}: ${describeConnectionError(message)}`, {
        cause: error,
        reason: because("cannot-connect"),
      });
    case STATUS.CANCELLED:
      return new SwarmError("Cancelled", message, { cause: error });
    case STATUS.DEADLINE_EXCEEDED:
      return new SwarmError("DeadlineExceeded", `${peer} did not answer in time: ${describeConnectionError(message)}`, {
        cause: error,
      });
    case STATUS.RESOURCE_EXHAUSTED:
      return new SwarmError("ResourceExhausted", message, { cause: error });
    case STATUS.UNIMPLEMENTED:
      return new SwarmError(
        "FailedPrecondition",
        `${peer} does not know this call; upgrade tsswarm there first (${message})`,
        { cause: error, reason: because("unimplemented") },
      );
    default:
      return new SwarmError("Internal", `call to ${peer} failed: ${message}`, { cause: error });
  }
}

export function cancelled(signal: AbortSignal): SwarmError {
  return new SwarmError("Cancelled", "the call was cancelled", { cause: signal.reason });
}
