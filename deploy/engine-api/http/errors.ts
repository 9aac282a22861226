// Which HTTP status an error is answered with.

import { type ErrorCode, isSwarmError } from "../../../proto/base/errors.ts";

/** For where Docker's status is not the one of a SwarmError's code. */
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

/** Clients tell by 503 that a node is not in the state for what was asked of the swarm. */
const WRONG_NODE = /^This node is (not a swarm manager|not part of a swarm|already part of a swarm)/;

export function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status;
  if (!isSwarmError(error)) return 500;
  return WRONG_NODE.test(error.message) ? 503 : STATUS[error.code];
}
