// Reads exit.json, which the shim writes when its container exits.

import { readJsonFileBlocking } from "../../proto/base/json-file.ts";

import type { ExitRecord } from "../types.ts";

/** Returns undefined if the file is missing, or incomplete after a host crash. */
export function readExitFile(path: string): ExitRecord | undefined {
  const { code, signal, oomKilled, startedAtMs, exitedAtMs, failure } =
    readJsonFileBlocking<Record<string, unknown>>(path) ?? {};
  if (typeof code !== "number" || typeof signal !== "number") return undefined;
  return {
    code,
    signal,
    oomKilled: oomKilled === true,
    startedAtMs: Number(startedAtMs),
    exitedAtMs: Number(exitedAtMs),
    ...(typeof failure === "string" && failure !== "" ? { failure } : {}),
  };
}
