// Validates the container edits of a CDI (Container Device Interface) specification: what a device adds to a container.

import type { SpecHook, SpecMount } from "../../../native/index.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { isObject } from "../../../proto/base/json.ts";

export type Fields = Readonly<Record<string, unknown>>;

export interface Edits {
  readonly env: readonly string[];
  readonly deviceNodes: readonly DeviceNode[];
  readonly mounts: readonly SpecMount[];
  readonly hooks: readonly SpecHook[];
  readonly additionalGids: readonly number[];
}

/** Absent values are those of the host's device. */
export interface DeviceNode extends Readonly<
  Record<"major" | "minor" | "fileMode" | "uid" | "gid", number | undefined>
> {
  readonly path: string;
  readonly hostPath: string;
  readonly type: "b" | "c" | undefined;
  readonly access: string;
}

const KEYS: readonly string[] = ["env", "deviceNodes", "mounts", "hooks", "additionalGids"];

/** Throws InvalidArgument, also for an edit that is not supported, because the device may not work without it. */
export function readEdits(value: unknown): Edits {
  const edits = objectOf(value ?? {}, "containerEdits");
  const unknown = Object.keys(edits).find((key) => !KEYS.includes(key));
  if (unknown !== undefined) throw invalid(`${unknown} is not supported`);
  return {
    env: variables(edits),
    deviceNodes: objects(edits, "deviceNodes").map(readNode),
    mounts: objects(edits, "mounts").map(readMount),
    hooks: objects(edits, "hooks").map(readHook),
    // The specification says to ignore the root group.
    additionalGids: list(edits, "additionalGids").flatMap((gid) => number({ gid }, "gid") || []),
  };
}

function readNode(node: Fields): DeviceNode {
  const path = absolute(node, "path");
  const type = text(node, "type");
  if (type !== "" && type !== "b" && type !== "c" && type !== "u")
    throw invalid(`the type of device node ${path} must be b or c`);
  const access = text(node, "permissions") || "rwm";
  if (!/^[rwm]{1,3}$/.test(access)) throw invalid(`the permissions of ${path} must be a combination of r, w and m`);
  return {
    path,
    hostPath: text(node, "hostPath") === "" ? path : absolute(node, "hostPath"),
    type: type === "" ? undefined : type === "b" ? "b" : "c",
    access,
    major: number(node, "major"),
    minor: number(node, "minor"),
    fileMode: number(node, "fileMode"),
    uid: number(node, "uid"),
    gid: number(node, "gid"),
  };
}

function readMount(mount: Fields): SpecMount {
  return {
    destination: absolute(mount, "containerPath"),
    source: text(mount, "hostPath"),
    type: text(mount, "type") || "bind",
    options: texts(mount, "options"),
  };
}

function readHook(hook: Fields): SpecHook {
  const name = text(hook, "hookName");
  if (name !== "createContainer") throw invalid(`hook "${name}" is not supported: only createContainer hooks are run`);
  const timeout = number(hook, "timeout") ?? 0;
  const program = { path: absolute(hook, "path"), args: texts(hook, "args"), env: variables(hook) };
  return timeout === 0 ? program : { ...program, timeout };
}

function variables(from: Fields): readonly string[] {
  const env = texts(from, "env");
  const bad = env.find((pair) => pair.indexOf("=") < 1);
  if (bad !== undefined) throw invalid(`the variable "${bad}" must be KEY=VALUE`);
  return env;
}

function absolute(from: Fields, key: string): string {
  const path = text(from, key);
  if (!path.startsWith("/")) throw invalid(`${key} "${path}" must be an absolute path`);
  return path;
}

/** YAML reads an unquoted name such as 0 as a number. */
export function text(from: Fields, key: string): string {
  const value = from[key] ?? "";
  if (typeof value !== "string" && typeof value !== "number") throw invalid(`${key} must be a string`);
  return String(value);
}

function texts(from: Fields, key: string): readonly string[] {
  return list(from, key).map((item) => text({ [key]: item }, key));
}

function number(from: Fields, key: string): number | undefined {
  const value = from[key] ?? undefined;
  if (value === undefined || (typeof value === "number" && value === value >>> 0)) return value;
  throw invalid(`${key} must be a whole number from 0 to ${2 ** 32 - 1}`);
}

function list(from: Fields, key: string): readonly unknown[] {
  const value = from[key] ?? [];
  if (!Array.isArray(value)) throw invalid(`${key} must be a list`);
  return value;
}

export function objects(from: Fields, key: string): readonly Fields[] {
  return list(from, key).map((item) => objectOf(item, `each of ${key}`));
}

export function objectOf(value: unknown, what: string): Fields {
  if (!isObject(value)) throw invalid(`${what} must be an object`);
  return value;
}
