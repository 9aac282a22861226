// Encodes and decodes a call's gRPC status trailers, including the Dockerfile lines that caused an error.

import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";
import { unescape } from "node:querystring";
import { errorText, hasReason } from "../base/errors.ts";
import { because } from "../base/reason.ts";
import { Failure } from "../gen/buildkit.ts";
import { type Excerpt, GrpcError, STATUS } from "./error.ts";

const SOURCE_TYPE = "github.com/moby/buildkit/errdefs.Source+json";
/** Tells our CLI that another manager may succeed. Other clients ignore it. */
const NO_SPACE = "tsswarm-no-space";
/** Node rejects headers over 64 KiB. */
const DETAILS_LENGTH_MAX = 60_000;
const MESSAGE_LENGTH_MAX = 4_000;
/** Clients show at most this many lines of context. */
const NEAR_LINES = 5;

interface SourceJson {
  readonly info: { readonly filename: string; readonly data: string };
  readonly ranges: readonly Readonly<Record<"start" | "end", { readonly line: number }>>[];
}

/** Other errors get the status "unknown", the only one whose name clients do not prepend to the message. */
export function trailersOf(error: unknown): OutgoingHttpHeaders {
  const { status: code, excerpt } = error instanceof GrpcError ? error : { status: STATUS.unknown };
  const message = shortened(errorText(error)).toWellFormed();
  const trailers = {
    "grpc-status": code,
    "grpc-message": encodeURIComponent(message),
    ...(hasReason(error, "no-space") && { [NO_SPACE]: "1" }),
  };
  if (excerpt === undefined) return trailers;
  const details = [{ typeUrl: SOURCE_TYPE, value: Buffer.from(JSON.stringify(sourceJson(excerpt))) }];
  const packed = Buffer.from(Failure.encode({ code, message, details }).finish()).toString("base64");
  return packed.length > DETAILS_LENGTH_MAX ? trailers : { ...trailers, "grpc-status-details-bin": packed };
}

/** Cuts the middle, because the exit code comes last, after a command of any length. */
function shortened(text: string): string {
  const half = MESSAGE_LENGTH_MAX / 2;
  return text.length <= MESSAGE_LENGTH_MAX ? text : `${text.slice(0, half)} ... ${text.slice(-half)}`;
}

export function nearLines({ text, firstLine, lastLine }: Excerpt): Buffer {
  const lines = text.split("\n", lastLine + NEAR_LINES);
  return Buffer.from(lines.fill("", 0, Math.max(0, firstLine - 1 - NEAR_LINES)).join("\n"));
}

function sourceJson(excerpt: Excerpt): SourceJson {
  return {
    info: { filename: excerpt.name, data: nearLines(excerpt).toString("base64") },
    ranges: [{ start: { line: excerpt.firstLine }, end: { line: excerpt.lastLine } }],
  };
}

/** Returns undefined if the call succeeded. */
export function failureOf(trailers: IncomingHttpHeaders): GrpcError | undefined {
  const { "grpc-status": status, "grpc-message": message = "", "grpc-status-details-bin": packed = "" } = trailers;
  if (status === "0") return undefined;
  if (status === undefined) return new GrpcError(STATUS.unavailable, "the build's connection was closed");
  const failure = Failure.decode(Buffer.from(String(packed), "base64"));
  const reason = NO_SPACE in trailers ? because("no-space") : undefined;
  return new GrpcError(Number(status), unescape(String(message)), excerptIn(failure), reason);
}

export function excerptIn({ details }: Failure): Excerpt | undefined {
  const detail = details.find(({ typeUrl }) => typeUrl === SOURCE_TYPE);
  if (detail === undefined) return undefined;
  const { info, ranges } = JSON.parse(Buffer.from(detail.value).toString()) as SourceJson;
  return {
    name: info.filename,
    text: Buffer.from(info.data, "base64").toString(),
    firstLine: ranges[0]?.start.line ?? 1,
    lastLine: ranges.at(-1)?.end.line ?? 1,
  };
}
