// Converts SwarmErrors to and from gRPC statuses. A trailer carries the exact code, so that both ends throw the same
// error.

import type { IncomingHttpHeaders } from "node:http2";
import { unescape } from "node:querystring";
import { Metadata, status } from "@grpc/grpc-js";
import { type ErrorCode, SwarmError, errorText, isSwarmError } from "../base/errors.ts";
import { describeConnectionError } from "./connection-error.ts";

const TRAILER = "tsswarm-code";

const GRPC_STATUS: Readonly<Record<ErrorCode, status>> = {
  InvalidArgument: status.INVALID_ARGUMENT,
  NotFound: status.NOT_FOUND,
  AlreadyExists: status.ALREADY_EXISTS,
  FailedPrecondition: status.FAILED_PRECONDITION,
  OutOfSequence: status.ABORTED,
  PermissionDenied: status.PERMISSION_DENIED,
  Unauthenticated: status.UNAUTHENTICATED,
  NotLeader: status.FAILED_PRECONDITION,
  Unavailable: status.UNAVAILABLE,
  ResourceExhausted: status.RESOURCE_EXHAUSTED,
  DeadlineExceeded: status.DEADLINE_EXCEEDED,
  Cancelled: status.CANCELLED,
  Internal: status.INTERNAL,
};

/** Keeps the message within the header size limit, with room for other headers. */
const MESSAGE_LENGTH_MAX = 4096;

export interface WireError {
  readonly code: status;
  readonly details: string;
  readonly metadata: Metadata;
}

/**
 * Converts a thrown value to a status. Anything but a SwarmError is a bug and is sent as Internal with only its
 * message.
 */
export function toWire(error: unknown): WireError {
  const code = isSwarmError(error) ? error.code : "Internal";
  const metadata = new Metadata();
  metadata.set(TRAILER, code);
  return { code: GRPC_STATUS[code], details: errorText(error).slice(0, MESSAGE_LENGTH_MAX), metadata };
}

/** Whether the call failed because the server's release does not implement it. */
export function isUnimplemented(error: unknown): boolean {
  return isSwarmError(error) && (error.cause as Partial<WireError> | undefined)?.code === status.UNIMPLEMENTED;
}

/** Reads the trailers of a call that did not use the gRPC library. Returns undefined if it succeeded. */
export function statusFromHeaders(trailers: IncomingHttpHeaders, peer: string): SwarmError | undefined {
  const { "grpc-status": code, "grpc-message": message = "" } = trailers;
  if (code === "0") return undefined;
  const metadata = Metadata.fromHttp2Headers(trailers);
  return fromWire({ code: Number(code), details: unescape(String(message)), metadata }, peer);
}

/** Converts a call's failure to a SwarmError. `peer` names the server in connection errors. */
export function fromWire(error: unknown, peer: string): SwarmError {
  if (isSwarmError(error)) return error;
  const wire = error as Partial<WireError>;
  const exact = wire.metadata?.get(TRAILER)[0];
  const message = wire.details ?? errorText(error);
  if (typeof exact === "string" && exact in GRPC_STATUS) return new SwarmError(exact as ErrorCode, message);
  switch (wire.code) {
    case status.UNAVAILABLE:
      return new SwarmError("Unavailable", `Cannot connect to ${peer}: ${describeConnectionError(message)}`, {
        cause: error,
      });
    case status.CANCELLED:
      return new SwarmError("Cancelled", message, { cause: error });
    case status.DEADLINE_EXCEEDED:
      return new SwarmError("DeadlineExceeded", `${peer} did not answer in time: ${describeConnectionError(message)}`, {
        cause: error,
      });
    case status.RESOURCE_EXHAUSTED:
      return new SwarmError("ResourceExhausted", message, { cause: error });
    case status.UNIMPLEMENTED:
      return new SwarmError(
        "FailedPrecondition",
        `${peer} does not know this call; upgrade tsswarm there first (${message})`,
        { cause: error },
      );
    default:
      return new SwarmError("Internal", `call to ${peer} failed: ${message}`, { cause: error });
  }
}
