// A failed registry request, before it is turned into a message for the user: the registry's code and message, or the
// connection error. Distinguishes transient failures from permanent ones.

import type { IncomingHttpHeaders } from "node:http";
import { truncate } from "../../../proto/base/text.ts";
import { objectOrEmpty, tryParseJson } from "../../../proto/base/json.ts";
import { parseChallenges } from "./challenge.ts";

export interface RegistryErrorOptions {
  /** 0 if the registry did not respond. */
  readonly status: number;
  /** The registry's code ("MANIFEST_UNKNOWN"), the system's ("ECONNREFUSED"), or "". */
  readonly code: string;
  /** The failure is transient, so a retry may succeed. */
  readonly isTransient: boolean;
  /** The retry delay that the registry requested. */
  readonly retryAfterMs?: number;
  /** The blobs that the registry reports as missing. */
  readonly digests?: readonly string[];
  /** A server that the registry refers to was rejected, and --insecure-registry would allow it. */
  readonly isUnlistedReferral?: boolean;
  readonly cause?: unknown;
}

export class RegistryError extends Error {
  override readonly name = "RegistryError";
  readonly status: number;
  readonly code: string;
  readonly isTransient: boolean;
  readonly retryAfterMs: number | undefined;
  readonly digests: readonly string[];
  readonly isUnlistedReferral: boolean;

  constructor(message: string, options: RegistryErrorOptions) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.status = options.status;
    this.code = options.code;
    this.isTransient = options.isTransient;
    this.retryAfterMs = options.retryAfterMs;
    this.digests = options.digests ?? [];
    this.isUnlistedReferral = options.isUnlistedReferral ?? false;
  }
}

/** Statuses that registries and their proxies return while they are overloaded or being updated. */
const TRANSIENT_STATUSES: ReadonlySet<number> = new Set([408, 429, 499, 500, 502, 503, 504, 522]);
/** Default codes by status, for responses without one. */
const DEFAULT_CODES: Readonly<Record<number, string>> = {
  401: "UNAUTHORIZED",
  403: "DENIED",
  404: "NOT_FOUND",
  429: "TOOMANYREQUESTS",
};
/** Default messages, for responses without one, such as those to HEAD. */
const DEFAULT_MESSAGES: Readonly<Record<number, string>> = { 401: "authentication required" };
const MESSAGE_LENGTH_MAX = 500;

/**
 * Parses an error response, whether or not it is JSON as in the distribution spec. `nowMs` is wall-clock time, for
 * dates in `Retry-After`.
 */
export function errorOfResponse(
  answer: { readonly status: number; readonly headers: IncomingHttpHeaders; readonly body: Buffer },
  nowMs: number,
): RegistryError {
  const { status, headers, body } = answer;
  const errors = errorsIn(body);
  const [first] = errors;
  // The registry accepted the token, but it does not cover the repository.
  const isDenied = parseChallenges(headers["www-authenticate"]).some(
    ({ parameters }) => parameters["error"] === "insufficient_scope",
  );
  const code = first?.code ?? DEFAULT_CODES[status] ?? "";
  const detail = first === undefined ? plainMessage(headers, body) : first.message;
  const text = [
    code.toLowerCase().replaceAll("_", " "),
    detail || (DEFAULT_MESSAGES[status] ?? `status ${status}`),
  ].filter((part) => part !== "");
  // This header signals a rate limit that is exhausted for hours, so retrying does not help.
  const isSpent = /^0\b/.test(String(headers["ratelimit-remaining"] ?? ""));
  return new RegistryError(text.join(": "), {
    status,
    code: isDenied ? "DENIED" : code,
    isTransient: TRANSIENT_STATUSES.has(status) && !isSpent,
    ...retryAfter(headers["retry-after"], nowMs),
    digests: errors.flatMap(({ digest }) => (digest === undefined ? [] : [digest])),
  });
}

interface NamedError {
  readonly code: string;
  readonly message: string;
  readonly digest: string | undefined;
}

function errorsIn(body: Buffer): readonly NamedError[] {
  // Not every error response is JSON. Its text is then shown as it is.
  const { errors, details, message } = objectOrEmpty(tryParseJson(body.toString()));
  if (Array.isArray(errors)) {
    return errors.slice(0, 100).map((each: unknown) => {
      const error = objectOrEmpty(each);
      const { digest } = objectOrEmpty(error["detail"]);
      return {
        code: textOf(error["code"]),
        message: textOf(error["message"]),
        digest: typeof digest === "string" ? digest : undefined,
      };
    });
  }
  // The error format of token servers.
  const text = textOf(details) || textOf(message);
  return text === "" ? [] : [{ code: "", message: text, digest: undefined }];
}

function textOf(value: unknown): string {
  return typeof value === "string" ? oneLine(value) : "";
}

/** Of an HTML page, only the title is shown. */
function plainMessage(headers: IncomingHttpHeaders, body: Buffer): string {
  const text = body.toString();
  if (!/html/.test(headers["content-type"] ?? "") && !/^\s*</.test(text)) return oneLine(text);
  return oneLine(/<title>([^<]*)<\/title>/i.exec(text)?.[1] ?? "");
}

function oneLine(text: string): string {
  const line = text.replace(/[\p{C}\s]+/gu, " ").trim();
  return truncate(line, MESSAGE_LENGTH_MAX);
}

/** Parses a number of seconds or a date. */
export function retryAfter(value: string | undefined, nowMs: number): { readonly retryAfterMs?: number } {
  if (value === undefined) return {};
  const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - nowMs;
  return Number.isNaN(ms) ? {} : { retryAfterMs: Math.max(0, ms) };
}
