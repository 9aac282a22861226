// Parses the two log formats defined in native/shim/log.h. The first byte of a line tells them apart.

import { objectOrEmpty, tryParseJson } from "../../proto/base/json.ts";

/** A full or partial line of container output. */
export interface LogLine {
  readonly kind: "line";
  /** Unix time in microseconds. */
  readonly atUs: number;
  readonly stderr: boolean;
  /** Excludes the newline. At most 16 KiB of output, in which JSON replaces each invalid byte with three. */
  readonly data: Buffer;
  /** The line had no newline. It continues in the stream's next record, unless the process exited. */
  readonly partial: boolean;
}

/** The most bytes of a line that `statedNumber` reads. */
export const HEAD_BYTES = 32;
/** The limit for the attributes in each JSON line, once encoded. */
export const LOG_ATTRS_BYTES_MAX = 65_536;

const HASH = 0x23;
const BRACE = 0x7b;
const LOWER_T = 0x74;
const LOG_KEY = '{"log":"';
const STREAM_KEY = '\\n","stream":"std';
const NUMBER = /^(?:# (\d{1,15})(?:\n|$)|\{"tsswarmLine":(\d{1,15}),)/;

/** A "# N" line, which holds no output and is not counted. */
export function isNumberLine(bytes: Buffer): boolean {
  return bytes[0] === HASH;
}

/** The number that the line at `start` states: its own or, for a "# N" line, that of the next. */
export function statedNumber(bytes: Buffer, start = 0): number | undefined {
  if (bytes[start] !== HASH && (bytes[start] !== BRACE || bytes[start + 2] !== LOWER_T)) return undefined;
  const match = NUMBER.exec(bytes.toString("latin1", start, start + HEAD_BYTES));
  return match === null ? undefined : Number(match[1] ?? match[2]);
}

/** The number of a file's first record, given the file's first bytes. Undefined until they are written. */
export function firstNumber(head: Buffer): number | undefined {
  if (isNumberLine(head) && !head.includes("\n")) return undefined;
  return statedNumber(head) ?? (head.toString("latin1").startsWith(LOG_KEY) ? 1 : undefined);
}

/** Parses a line without its newline. Returns undefined for "# N", and for the remains of a host crash. */
export function parseLogLine(bytes: Buffer): LogLine | undefined {
  return bytes[0] === BRACE ? (parsePlainJson(bytes) ?? parseJson(bytes)) : parseText(bytes);
}

function parseText(bytes: Buffer): LogLine | undefined {
  const space = bytes.indexOf(0x20);
  if (space < 1 || space > 17 || bytes.length < space + 5) return undefined;
  const atUs = Number(bytes.toString("latin1", 0, space));
  const head = bytes.toString("latin1", space, space + 5);
  if (!Number.isSafeInteger(atUs) || !/^ [oe] [FP] $/.test(head)) return undefined;
  return {
    kind: "line",
    atUs,
    stderr: head[1] === "e",
    partial: head[3] === "P",
    data: Buffer.from(bytes.subarray(space + 5)),
  };
}

/** Most lines are complete and have no escapes, so their bytes can be copied without decoding them. */
function parsePlainJson(bytes: Buffer): LogLine | undefined {
  const text = bytes.toString("latin1");
  const end = text.indexOf("\\");
  if (!text.startsWith(LOG_KEY) || !text.startsWith(STREAM_KEY, end) || !text.endsWith('Z"}')) return undefined;
  const atUs = microsecondsOf(text.slice(-32));
  if (!Number.isSafeInteger(atUs)) return undefined;
  const stderr = text[end + STREAM_KEY.length] === "e";
  return { kind: "line", atUs, stderr, partial: false, data: Buffer.from(text.slice(LOG_KEY.length, end), "latin1") };
}

function parseJson(bytes: Buffer): LogLine | undefined {
  // A host crash may have cut the line short.
  const { log, stream, time } = objectOrEmpty(tryParseJson(bytes.toString()));
  if (typeof log !== "string" || typeof time !== "string") return undefined;
  const atUs = microsecondsOf(time);
  if (!Number.isSafeInteger(atUs)) return undefined;
  const partial = !log.endsWith("\n");
  const data = Buffer.from(partial ? log : log.slice(0, -1));
  return { kind: "line", atUs, stderr: stream === "stderr", partial, data };
}

/** Consecutive lines mostly share their second, and parsing a date costs as much as the rest of a line. */
let second = { text: "-", atUs: NaN };

/** `time` is like 2026-01-02T03:04:05.123456789Z. */
function microsecondsOf(time: string): number {
  const text = time.slice(0, 19);
  if (text !== second.text) second = { text, atUs: Date.parse(`${text}Z`) * 1000 };
  return second.atUs + Number(time.slice(20, 26));
}
