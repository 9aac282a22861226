// Durations of compose files. They go beyond what flags take (proto/base/units.ts): a sign, less than a millisecond, days and weeks.
// The model holds them as `stack config` prints them.

import { printDuration } from "../../../proto/base/units.ts";

const NS = { ns: 1, us: 1e3, µs: 1e3, μs: 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3_600e9, d: 86_400e9, w: 604_800e9 };
const PART = /(\d+\.?\d*|\.\d+)([nu\u00B5\u03BCm]?s|[mhdw])/g;

/** Undefined for what is no duration. */
export function durationNs(text: string): number | undefined {
  const size = text.replace(/^[-+]/, "");
  if (size === "0") return 0;
  if (size === "" || size.length > 60 || size.replace(PART, "") !== "") return undefined;
  let ns = 0;
  for (const [, amount, unit] of size.matchAll(PART)) ns += Math.round(Number(amount) * NS[unit as keyof typeof NS]);
  if (ns >= 2 ** 63) return undefined;
  return text.startsWith("-") ? -ns : ns;
}

export function printNs(ns: number): string {
  if (ns === 0 || Math.abs(ns) >= 1e6)
    return printDuration(ns / 1e6).replace(/\d+\.\d{10,}/, (seconds) => String(Number(Number(seconds).toFixed(9))));
  return Math.abs(ns) < 1e3 ? `${ns}ns` : `${ns / 1e3}µs`;
}

/** Of a duration in the model. What is shorter than a millisecond takes one. */
export function durationMs(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Math.ceil((durationNs(text) ?? 0) / 1e6);
}
