// Parses a seccomp profile in Docker's format, which extends the OCI format with rules that apply only to certain
// architectures, kernel versions or capabilities.

import { release } from "node:os";
import { errorText, invalid } from "../../proto/base/errors.ts";
import { isObject } from "../../proto/base/json.ts";
import type { SeccompAction, SeccompArg, SpecSeccomp } from "../container/runtime-spec.ts";
import { ACTIONS } from "./actions.ts";
import { syscallTables } from "./syscalls.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";

type Fields = Readonly<Record<string, unknown>>;

const OPERATORS = (["EQ", "NE", "LT", "LE", "GT", "GE", "MASKED_EQ"] as const).map(
  (name) => `SCMP_CMP_${name}` as const,
);

/** Returns the rules that apply on this host to a process with these capabilities. Throws InvalidArgument. */
export function readSeccompProfile(
  json: string,
  { capabilities }: { readonly capabilities: readonly string[] },
): SpecSeccomp {
  const profile = fields(parse(json), "it");
  const holds = (rule: Fields): boolean =>
    !conditions(rule["includes"], capabilities).includes(false) &&
    !conditions(rule["excludes"], capabilities).includes(true);
  return {
    defaultAction: action(profile, "defaultAction"),
    defaultErrnoRet: number(profile, "defaultErrnoRet", 1),
    architectures: architectures(profile),
    syscalls: objects(profile, "syscalls").filter(holds).flatMap(readRule),
  };
}

function readRule(rule: Fields): SpecSeccomp["syscalls"] {
  const names = [...texts(rule, "names"), ...(typeof rule["name"] === "string" ? [rule["name"]] : [])];
  const plain = { names, action: action(rule, "action"), errnoRet: number(rule, "errnoRet", 1) };
  const args = objects(rule, "args").map((arg): SeccompArg => {
    const values = {
      index: number(arg, "index", 0),
      value: number(arg, "value", 0),
      valueTwo: number(arg, "valueTwo", 0),
    };
    return { ...values, op: oneOf(arg, "op", OPERATORS) };
  });
  if (args.length === 0) return [plain];
  // If an argument appears twice, any condition may match. Otherwise all must match.
  const isAny = new Set(args.map(({ index }) => index)).size < args.length;
  return isAny ? args.map((arg) => ({ ...plain, args: [arg] })) : [{ ...plain, args }];
}

/** Returns the native architecture, plus any compatible ones that the profile lists. */
function architectures(profile: Fields): readonly string[] {
  const named = [
    ...texts(profile, "architectures"),
    ...objects(profile, "archMap").flatMap((entry) => texts(entry, "subArchitectures")),
  ];
  return syscallTables(process.arch)
    .map(({ architecture }) => architecture)
    .filter((name, index) => index === 0 || named.includes(name));
}

/** Returns whether each condition is met. */
function conditions(value: unknown, capabilities: readonly string[]): readonly boolean[] {
  const filter = fields(value ?? {}, "includes and excludes");
  const arches = texts(filter, "arches");
  const { minKernel } = filter;
  return [
    ...texts(filter, "caps").map((name) => capabilities.includes(name)),
    ...(arches.length > 0 ? [arches.includes(HOST_ARCHITECTURE)] : []),
    ...(typeof minKernel === "string" ? [versionOf(release()) >= versionOf(minKernel)] : []),
  ];
}

function versionOf(text: string): number {
  const [major = 0, minor = 0] = text.split(/\D/, 2).map(Number);
  return major * 1000 + minor;
}

function action(from: Fields, key: string): SeccompAction {
  return from[key] === "SCMP_ACT_KILL_THREAD"
    ? "SCMP_ACT_KILL"
    : oneOf(from, key, Object.keys(ACTIONS) as SeccompAction[]);
}

function oneOf<Word extends string>(from: Fields, key: string, words: readonly Word[]): Word {
  return words.find((word) => word === from[key]) ?? failProfile(`${key} must be one of ${words.join(", ")}`);
}

function number(from: Fields, key: string, absent: number): number {
  const value = from[key] ?? absent;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  return failProfile(`${key} must be a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`);
}

function list(from: Fields, key: string): readonly unknown[] {
  const value = from[key] ?? [];
  return Array.isArray(value) ? value : failProfile(`${key} must be a list`);
}

function texts(from: Fields, key: string): readonly string[] {
  return list(from, key).map((value) =>
    typeof value === "string" ? value : failProfile(`${key} must be a list of strings`),
  );
}

function objects(from: Fields, key: string): readonly Fields[] {
  return list(from, key).map((value) => fields(value, `each of ${key}`));
}

function fields(value: unknown, what: string): Fields {
  return isObject(value) ? value : failProfile(`${what} must be an object`);
}

function parse(json: string): unknown {
  try {
    // trim() also removes a byte order mark.
    return JSON.parse(json.trim());
  } catch (error) {
    return failProfile(`not valid JSON: ${errorText(error)}`);
  }
}

function failProfile(why: string): never {
  throw invalid(`invalid seccomp profile: ${why}`);
}
