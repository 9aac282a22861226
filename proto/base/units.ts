// Parses and formats sizes, durations and CPU counts as the Docker CLI does. Sizes are binary ("64m" is 64 MiB) and
// durations use Go's syntax ("1m30s").

import { SwarmError } from "./errors.ts";
import { truncate } from "./text.ts";

/** Docker's API and image configs give durations in nanoseconds. */
export const NS_PER_MS = 1_000_000;

const SIZE = /^(\d+(?:\.\d+)?|\.\d+) ?(?:([kmgtp])?i?b?)$/i;
const BINARY_PREFIXES = ["", "k", "m", "g", "t", "p"];
const BINARY_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const DECIMAL_UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];

/** Parses "64m", "1GiB", "1.5g", "512" or "10 kB". Prefixes are powers of 1024. Throws InvalidArgument. */
export function parseBytes(text: string): number {
  const match = text.length > 40 ? null : SIZE.exec(text);
  if (match === null)
    throw invalid(text, "size", "a number with an optional unit b, k, m, g, t or p, such as 64m or 1GiB");
  const power = BINARY_PREFIXES.indexOf((match[2] ?? "").toLowerCase());
  const bytes = Math.floor(Number(match[1]) * 1024 ** power);
  if (!Number.isSafeInteger(bytes)) throw invalid(text, "size", "at most 8191 TiB");
  return bytes;
}

/** "64MiB", "1.5GiB", "512B": four significant digits, as `docker stats` and `inspect --pretty` print. */
export function printBytes(bytes: number): string {
  return scaled(bytes, { base: 1024, units: BINARY_UNITS, digits: 4 });
}

/**
 * "1.24MB": powers of 1000. Docker prints three significant digits for image sizes, and four for totals and progress.
 */
export function printDecimalBytes(bytes: number, digits: 3 | 4 = 3): string {
  return scaled(bytes, { base: 1000, units: DECIMAL_UNITS, digits });
}

function scaled(
  value: number,
  { base, units, digits }: { readonly base: number; readonly units: readonly string[]; readonly digits: number },
): string {
  let rest = value;
  let unit = 0;
  while (rest >= base && unit < units.length - 1) {
    rest /= base;
    unit += 1;
  }
  // toPrecision writes 999.9 as "1.00e+3". Number() removes the exponent and trailing zeros.
  return `${Number(rest.toPrecision(digits))}${units[unit] ?? ""}`;
}

const UNIT_NS = { ns: 1, us: 1e3, µs: 1e3, μs: 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3_600e9, d: 86_400e9, w: 604_800e9 };
const DURATION_PART = /(\d+\.?\d*|\.\d+)([nu\u00B5\u03BCm]?s|[mhdw])/g;
const DURATION_FORMS = "numbers with units h, m, s or ms, such as 10s, 1m30s or 500ms";

/**
 * Parses a Go duration into nanoseconds, or returns undefined. Compose files may also use a sign, days and weeks, and
 * must fit in an int64.
 */
export function durationNs(text: string, dialect: "flag" | "compose"): number | undefined {
  if (dialect === "flag" && /[-+dw\u03BC]/.test(text)) return undefined;
  const size = text.replace(/^[-+]/, "");
  if (size === "0") return 0;
  if (size === "" || size.length > 60 || size.replace(DURATION_PART, "") !== "") return undefined;
  let ns = 0;
  for (const [, amount, unit] of size.matchAll(DURATION_PART))
    ns += Math.round(Number(amount) * UNIT_NS[unit as keyof typeof UNIT_NS]);
  if (dialect === "compose" && ns >= 2 ** 63) return undefined;
  return text.startsWith("-") ? -ns : ns;
}

/**
 * Parses "10s", "1m30s", "1.5h", "500ms" or "0", rounded to milliseconds. Throws InvalidArgument, also for a nonzero
 * duration under 1ms.
 */
export function parseDuration(text: string): number {
  const ns = durationNs(text, "flag");
  if (ns === undefined) throw invalid(text, "duration", DURATION_FORMS);
  const ms = Math.round(ns / NS_PER_MS);
  if (ns > 0 && ns < NS_PER_MS) throw invalid(text, "duration", "0 or at least 1ms");
  if (!Number.isSafeInteger(ms)) throw invalid(text, "duration", DURATION_FORMS);
  return ms;
}

/** Formats as Go and `docker inspect --pretty` do: "1m30s", "500ms", "1.5s", "2160h0m0s". */
export function printDuration(ms: number): string {
  const sign = ms < 0 ? "-" : "";
  const size = Math.abs(ms);
  if (size === 0) return "0s";
  if (size < 1000) return `${sign}${size}ms`;
  const hours = Math.floor(size / 3_600_000);
  const minutes = Math.floor((size % 3_600_000) / 60_000);
  const seconds = `${(size % 60_000) / 1000}s`;
  if (hours > 0) return `${sign}${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${sign}${minutes}m${seconds}` : `${sign}${seconds}`;
}

/** Formats as Docker's tables do: "About a minute", "3 hours", "2 weeks". The caller adds " ago". */
export function humanDuration(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  const minutes = Math.floor(ms / 60_000);
  const hours = Math.floor(ms / 3_600_000 + 0.5);
  if (seconds < 1) return "Less than a second";
  if (seconds === 1) return "1 second";
  if (seconds < 60) return `${seconds} seconds`;
  if (minutes === 1) return "About a minute";
  if (minutes < 60) return `${minutes} minutes`;
  if (hours === 1) return "About an hour";
  if (hours < 48) return `${hours} hours`;
  if (hours < 24 * 14) return `${Math.floor(hours / 24)} days`;
  if (hours < 24 * 60) return `${Math.floor(hours / 168)} weeks`;
  if (hours < 24 * 365 * 2) return `${Math.floor(hours / 720)} months`;
  return `${Math.floor(ms / 3_600_000 / 24 / 365)} years`;
}

export function ago(atMs: number, nowMs: number): string {
  return `${humanDuration(nowMs - atMs)} ago`;
}

const NANO = 1_000_000_000;

/** Parses "0.5", "2" or ".25" into nano-CPUs. Throws InvalidArgument. */
export function parseCpus(text: string): number {
  const match = text.length > 30 ? null : /^(\d*)(?:\.(\d{0,9}))?$/.exec(text);
  if (match === null || !/\d/.test(text))
    throw invalid(text, "number of CPUs", "a number with at most nine decimal places, such as 0.5 or 2");
  const nano = Number(match[1]) * NANO + Number((match[2] ?? "").padEnd(9, "0"));
  if (!Number.isSafeInteger(nano)) throw invalid(text, "number of CPUs", "at most 9007199");
  return nano;
}

/** Formats 500000000 as "0.5". */
export function printCpus(nanoCpus: number): string {
  return String(nanoCpus / NANO);
}

function invalid(text: string, what: string, forms: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid ${what} ${JSON.stringify(truncate(text, 60))}: expected ${forms}`);
}
