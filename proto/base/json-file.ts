// Reads the daemon's small JSON files, any of which may be missing, damaged or written by a newer version.

import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { diskErrorCode } from "./disk.ts";
import { newerFileError } from "./newer-file.ts";

export interface JsonFormat<T, Stored> {
  /** Validates and converts the stored object or array. If it throws, the file is damaged. */
  readonly decode?: (stored: Stored) => T;
  /** Logs or throws. If it returns, a damaged file is treated like a missing one. */
  readonly onDamaged?: (error: unknown) => void;
  /** The result for a damaged file, if it must differ from that for a missing one. */
  readonly ifDamaged?: T;
  /** Treats an I/O error as damage instead of throwing it. */
  readonly bestEffort?: boolean;
  /** A higher `version` field throws FailedPrecondition. */
  readonly versionMax?: number;
}

type Fields = Readonly<Record<string, unknown>>;

/** Returns undefined if the file is missing. */
export function readJsonFile<T, Stored = Fields>(
  path: string,
  format: JsonFormat<T, Stored> = {},
): Promise<T | undefined> {
  return readFile(path, "utf8").then(
    (text) => parse(path, format, text),
    (error: unknown) => unreadable(format, error),
  );
}

export function readJsonFileBlocking<T, Stored = Fields>(
  path: string,
  format: JsonFormat<T, Stored> = {},
): T | undefined {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    return unreadable(format, error);
  }
  return parse(path, format, text);
}

function parse<T, Stored>(path: string, format: JsonFormat<T, Stored>, text: string): T | undefined {
  const { decode, versionMax = Infinity } = format;
  try {
    const stored: unknown = JSON.parse(text);
    if (typeof stored !== "object" || stored === null) throw new Error("it is not a JSON object");
    const isNewer = "version" in stored && Number(stored.version) > versionMax;
    if (!isNewer) return decode === undefined ? (stored as T) : decode(stored as Stored);
  } catch (error) {
    format.onDamaged?.(error);
    return format.ifDamaged;
  }
  throw newerFileError(path);
}

function unreadable<T>(format: JsonFormat<T, never>, error: unknown): T | undefined {
  if (diskErrorCode(error) === "ENOENT") return undefined;
  if (format.bestEffort !== true) throw error;
  format.onDamaged?.(error);
  return format.ifDamaged;
}
