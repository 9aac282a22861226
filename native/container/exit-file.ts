// Reads exit.json, which the shim writes when its container exits.

import { readFileSync } from "node:fs";

import type { ExitRecord } from "../types.ts";

/** Returns undefined if the file is missing, or incomplete after a host crash. */
export function readExitFile(path: string): ExitRecord | undefined {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  if (typeof value !== "object" || value === null) return undefined;
  const { code, signal, oomKilled, startedAtMs, exitedAtMs, failure } = value as Record<string, unknown>;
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
