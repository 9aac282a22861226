// SwarmError, the one error type that crosses module boundaries. An operational error has a code from a fixed list and
// a message that the user can act on. Programming errors are assertions (assert.ts) and are never caught.

import { type Reason, type ReasonCode, isReason } from "./reason.ts";

/** proto/rpc/status.ts maps each code to a gRPC status, an HTTP status and a CLI exit code. */
export type ErrorCode =
  | "InvalidArgument"
  | "NotFound"
  | "AlreadyExists"
  | "FailedPrecondition"
  | "OutOfSequence"
  | "PermissionDenied"
  | "Unauthenticated"
  | "NotLeader"
  | "Unavailable"
  | "ResourceExhausted"
  | "DeadlineExceeded"
  | "Cancelled"
  | "Internal";

export interface SwarmErrorOptions {
  readonly cause?: unknown;
  /** Set if a caller must tell this error from others with the same code. It is sent with the error. */
  readonly reason?: Reason | undefined;
  /** Metadata that holds only on this node, such as an errno, and so is not sent. */
  readonly details?: Readonly<Record<string, string>>;
}

/** An operational error. `message` names the object and, if there is one, the fix. */
export class SwarmError extends Error {
  override readonly name = "SwarmError";
  readonly code: ErrorCode;
  readonly reason: Reason | undefined;
  readonly details: Readonly<Record<string, string>>;

  constructor(code: ErrorCode, message: string, options: SwarmErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = options.reason;
    this.details = options.details ?? {};
  }
}

/** True for a SwarmError that has one of `codes`, or any code if none are given. */
export function isSwarmError(error: unknown, ...codes: readonly ErrorCode[]): error is SwarmError {
  return error instanceof SwarmError && (codes.length === 0 || codes.includes(error.code));
}

export function hasReason(error: unknown, ...codes: readonly ReasonCode[]): boolean {
  return isSwarmError(error) && isReason(error.reason, ...codes);
}

/** The same error with another message. */
export function rewrap(cause: SwarmError, message: string, code: ErrorCode = cause.code): SwarmError {
  return new SwarmError(code, message, { cause, reason: cause.reason, details: cause.details });
}

/** An error that says what failed, followed by the message of its cause. */
export function causedBy(cause: unknown, code: ErrorCode, what: string): SwarmError {
  return new SwarmError(code, `${what}: ${errorText(cause)}`, { cause });
}

/** An error as plain data, for a worker thread or a child process. */
export type ErrorData = Pick<SwarmError, "code" | "details" | "message" | "reason">;

export function errorData(error: unknown): ErrorData {
  const { code, details, message, reason } = isSwarmError(error) ? error : new SwarmError("Internal", errorText(error));
  return { code, details, message, reason };
}

export function fromErrorData(data: ErrorData): SwarmError {
  return new SwarmError(data.code, data.message, data);
}

/** If a `using` cleanup failed as well, returns the error that came first. */
export function firstError(error: unknown): unknown {
  return error instanceof Error && "suppressed" in error ? firstError(error.suppressed) : error;
}

/** The message of any thrown value. */
export function errorText(error: unknown): string {
  const first = firstError(error);
  return first instanceof Error ? first.message : String(first);
}

/** An InvalidArgument error. */
export function invalid(message: string): SwarmError {
  return new SwarmError("InvalidArgument", message);
}

export function preconditionError(message: string, reason?: Reason): SwarmError {
  return new SwarmError("FailedPrecondition", message, { reason });
}

export function notFound(message: string): SwarmError {
  return new SwarmError("NotFound", message);
}

export function unavailable(message: string): SwarmError {
  return new SwarmError("Unavailable", message);
}

export function exhausted(message: string): SwarmError {
  return new SwarmError("ResourceExhausted", message);
}

export function unauthenticated(message: string): SwarmError {
  return new SwarmError("Unauthenticated", message);
}

/** Returns undefined if `compute` throws InvalidArgument. */
export function unlessInvalid<T>(compute: () => T): T | undefined {
  try {
    return compute();
  } catch (error) {
    if (isSwarmError(error, "InvalidArgument")) return undefined;
    throw error;
  }
}

/** Node has no name for this error, and reports only its number on Linux. */
const EDQUOT = -122;

/** The name of a system error, such as "ENOENT", whether Node or our native code reported it. */
export function errnoOf(error: unknown): string | undefined {
  if ((error as { readonly errno?: unknown } | undefined)?.errno === EDQUOT) return "EDQUOT";
  const code = isSwarmError(error) ? error.details["errno"] : (error as { readonly code?: unknown } | undefined)?.code;
  return typeof code === "string" ? code : undefined;
}

export function hasErrno(error: unknown, ...names: readonly string[]): boolean {
  return names.some((name) => name === errnoOf(error));
}

/** For `catch`: turns a SwarmError with one of `codes`, or with any if none are given, into undefined. */
export function unlessCode(...codes: readonly ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!isSwarmError(error, ...codes)) throw error;
  };
}

/** For `catch`: turns these system errors into undefined. */
export function unlessErrno(...names: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!hasErrno(error, ...names)) throw error;
  };
}
