// Maps errors to HTTP status codes.

import { type ErrorCode, type SwarmErrorOptions, hasReason, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Reason } from "../../../../proto/base/reason.ts";

/** For cases where Docker's status differs from the default for a SwarmError code. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;
  readonly reason: Reason | undefined;

  constructor(status: number, message: string, options?: Pick<SwarmErrorOptions, "cause" | "reason">) {
    super(message, options);
    this.status = status;
    this.reason = options?.reason;
  }
}

const STATUS: Readonly<Record<ErrorCode, number>> = {
  InvalidArgument: 400,
  Unauthenticated: 401,
  PermissionDenied: 403,
  NotFound: 404,
  AlreadyExists: 409,
  FailedPrecondition: 409,
  OutOfSequence: 500,
  ResourceExhausted: 500,
  Cancelled: 500,
  Internal: 500,
  NotLeader: 503,
  Unavailable: 503,
  DeadlineExceeded: 503,
};

/** Clients rely on 503 to detect that the node has the wrong swarm state for the request. */
export function isWrongNode(error: unknown): boolean {
  return hasReason(error, "worker-node", "not-in-cluster", "already-in-cluster", "node-locked");
}

export function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status;
  if (!isSwarmError(error)) return 500;
  return isWrongNode(error) ? 503 : STATUS[error.code];
}
