// Maps errors to HTTP status codes.

import { type ErrorCode, isSwarmError } from "../../../../proto/base/errors.ts";

/** For cases where Docker's status differs from the default for a SwarmError code. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;

  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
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
const WRONG_NODE =
  /^(This node is (not a swarm manager|not part of a swarm|already part of a swarm)|Swarm is encrypted)/;

export function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status;
  if (!isSwarmError(error)) return 500;
  return WRONG_NODE.test(error.message) ? 503 : STATUS[error.code];
}
