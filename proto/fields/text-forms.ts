// The text forms of service settings that flags and stack files share. Parsers throw InvalidArgument; `name` is the flag or key.

import { invalid } from "../base/errors.ts";
import { type IntegerRange, UINT32_MAX, parseInteger } from "../base/integer.ts";
import { parseDuration, printDuration } from "../base/units.ts";
import { type DisconnectPolicy, DisconnectPolicy_Action, type Platform, RebalancePolicy } from "../gen/specs.ts";

/** Ignores letter case. */
export function parseWord<T>(text: string, name: string, words: Readonly<Record<string, T>>): T {
  const word = text.toLowerCase();
  if (Object.hasOwn(words, word)) return words[word] as T;
  throw invalid(`invalid value "${text}" for ${name}: it must be one of ${Object.keys(words).join(", ")}`);
}

export function parseRatio(text: string, name: string): number {
  const value = Number(text);
  if (/^\d*\.?\d+$/.test(text) && value <= 1) return value;
  throw invalid(`invalid value "${text}" for ${name}: it must be a number from 0 to 1`);
}

/** "KEY=VALUE", or "KEY" for an empty value. */
export function parsePair(text: string): readonly [key: string, value: string] {
  const [key = "", ...value] = text.split("=");
  if (key === "") throw invalid(`invalid label "${text}": the key is empty; it must be KEY=VALUE`);
  return [key, value.join("=")];
}

/** "linux/amd64" or "linux". */
export function parsePlatform(text: string): Platform {
  const [, os = "", architecture = ""] = /^([a-z0-9]+)(?:\/([a-z0-9_]+))?$/.exec(text) ?? [];
  if (os !== "") return { os, architecture };
  throw invalid(`invalid platform "${text}": it must have the form OS[/ARCHITECTURE], for example linux/amd64`);
}

export function printPlatform({ os, architecture }: Platform): string {
  return architecture === "" ? os : `${os}/${architecture}`;
}

/** "replace", "keep", "replace-after=10m" or "replace-after 10m". */
export function parseDisconnect(text: string, name: string): DisconnectPolicy {
  const { KEEP, REPLACE } = DisconnectPolicy_Action;
  const [, after] = /^replace-after[ =](.+)$/i.exec(text) ?? [];
  if (after !== undefined) return { action: REPLACE, replaceAfterMs: parseDuration(after) };
  if (/^replace$/i.test(text)) return { action: REPLACE, replaceAfterMs: 0 };
  if (/^keep$/i.test(text)) return { action: KEEP, replaceAfterMs: 0 };
  throw invalid(
    `invalid ${name} "${text}": it must be replace, keep, or replace-after=DURATION, for example replace-after=10m`,
  );
}

export function printDisconnect({ action, replaceAfterMs }: DisconnectPolicy): string {
  if (action === DisconnectPolicy_Action.KEEP) return "keep";
  return replaceAfterMs === 0 ? "replace" : `replace-after=${printDuration(replaceAfterMs)}`;
}

export const MOVES_PER_MINUTE: IntegerRange = { min: 1, max: 1_000 };

/** "off", "auto" or "auto=5". */
export function parseRebalance(text: string, name: string): RebalancePolicy {
  const [, perMinute] = /^auto=(\d{1,4})$/i.exec(text) ?? [];
  if (perMinute !== undefined) return { automatic: true, movesPerMinute: Number(perMinute) };
  if (/^(auto|off)$/i.test(text)) return RebalancePolicy.create({ automatic: /auto/i.test(text) });
  throw invalid(`invalid ${name} "${text}": it must be off, auto, or auto=MOVES (moves per minute)`);
}

export function printRebalance({ automatic, movesPerMinute }: RebalancePolicy): string {
  if (!automatic) return "off";
  return movesPerMinute === undefined ? "auto" : `auto=${movesPerMinute}`;
}

export function parseCanary(text: string): number {
  return parseInteger(text, "--canary", { min: 1, max: 100_000 });
}

export function parseReplicas(text: string): number {
  return parseInteger(text, "--replicas", { min: 0, max: UINT32_MAX });
}

/** 0 means the node's default, and -1 unlimited. */
export function parsePidsLimit(text: string): number {
  return parseInteger(text, "--limit-pids", { min: -1, max: UINT32_MAX });
}
