// The error of a gRPC call. It needs none of BuildKit's messages, which an idle daemon does not load.

import { SwarmError } from "../base/errors.ts";

export const STATUS = { cancelled: 1, unknown: 2, notFound: 5, exhausted: 8, unimplemented: 12, unavailable: 14 };

/** Lines are counted from 1. Only the nearby lines of `text` are sent, and earlier lines are left empty. */
export interface Excerpt {
  readonly name: string;
  readonly text: string;
  readonly firstLine: number;
  readonly lastLine: number;
}

export class GrpcError extends SwarmError {
  readonly status: number;
  readonly excerpt: Excerpt | undefined;

  constructor(status: number, message: string, excerpt?: Excerpt, reason?: SwarmError["reason"]) {
    super(status === STATUS.unavailable ? "Unavailable" : "FailedPrecondition", message, { reason });
    this.status = status;
    this.excerpt = excerpt;
  }
}
