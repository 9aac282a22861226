// Parses and formats timestamps: Docker's forms (RFC 3339, Unix seconds, relative durations) and times of day. Local
// time follows the process's TZ.

import { invalid, unlessInvalid } from "./errors.ts";
import { parseDuration } from "./units.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** For flag help. */
export const TIMESTAMP_EXAMPLES = '03:12, 2h, 3d, "yesterday 14:00", 2026-01-02T13:23:37Z';

/** Returns Unix milliseconds. Throws InvalidArgument with `name` in the message. */
export function parseTimestamp(
  text: string,
  { name, nowMs }: { readonly name: string; readonly nowMs: number },
): number {
  const words = text.trim();
  const atMs = absolute(words) ?? onNamedDay(words, nowMs) ?? mostRecentTimeOfDay(words, nowMs) ?? ago(words, nowMs);
  if (atMs !== undefined && !Number.isNaN(new Date(atMs).getTime())) return atMs;
  throw invalid(
    `invalid value for "${name}": ${text}: it must be a timestamp (2026-01-02T13:23:37Z), a duration (42m, 3d) or a time of day (03:12, "yesterday 14:00")`,
  );
}

/** "2026-01-02T14:23:37+01:00", in local time. */
export function printTimestamp(atMs: number): string {
  const eastMs = -new Date(atMs).getTimezoneOffset() * MINUTE_MS;
  const offset = `${eastMs < 0 ? "-" : "+"}${new Date(Math.abs(eastMs)).toISOString().slice(11, 16)}`;
  return new Date(atMs + eastMs).toISOString().replace(/\.\d+Z$/, eastMs === 0 ? "Z" : offset);
}

/** "2026-01-02T13:23:37Z" */
export function printUtc(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, "");
}

/** Formats the earliest time that has data. Rounds up, so that a query for the printed time succeeds. */
export function printEarliestTimestamp(fromMs: number): string {
  return printTimestamp(Math.ceil(fromMs / 1000) * 1000);
}

/** A time without a zone is local. A date without a time is midnight UTC. */
function absolute(text: string): number | undefined {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * 1000;
  const [date, day] = /^\d{4}-\d\d-(\d\d)/.exec(text) ?? [];
  // Date.parse would accept February 30 as a day in March.
  return date !== undefined && new Date(date).getUTCDate() === Number(day) ? Date.parse(text) : undefined;
}

function timeOfDay(text: string): readonly [hours: number, minutes: number, seconds: number] | undefined {
  const match = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text);
  return match === null ? undefined : [Number(match[1]), Number(match[2]), Number(match[3] ?? 0)];
}

function onNamedDay(text: string, nowMs: number): number | undefined {
  const [, day, rest = "0:00"] = /^(today|yesterday)(?: +(\S+))?$/.exec(text.toLowerCase()) ?? [];
  const time = timeOfDay(rest);
  if (day === undefined || time === undefined) return undefined;
  const now = new Date(nowMs);
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() - (day === "today" ? 0 : 1), ...time).getTime();
}

/** Searches backward by the minute, because daylight saving changes repeat or skip some times of day. */
function mostRecentTimeOfDay(text: string, nowMs: number): number | undefined {
  const time = timeOfDay(text);
  if (time === undefined) return undefined;
  const [hours, minutes, seconds] = time;
  for (let atMs = nowMs - (nowMs % MINUTE_MS) + seconds * 1000; atMs > nowMs - 2 * DAY_MS; atMs -= MINUTE_MS) {
    const at = new Date(atMs);
    if (atMs <= nowMs && at.getHours() === hours && at.getMinutes() === minutes) return atMs;
  }
  return undefined;
}

/** "2h", "-2h", "1d12h", "now". */
function ago(text: string, nowMs: number): number | undefined {
  if (text === "now") return nowMs;
  const inHours = text.replace(/^-/, "").replace(/^(\d+(?:\.\d+)?)d/, (_, days: string) => `${Number(days) * 24}h`);
  return unlessInvalid(() => nowMs - parseDuration(inHours));
}
