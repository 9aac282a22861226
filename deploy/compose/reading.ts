// What the reading of compose files is given: the files, the variables, and the dialect whose rules hold. Nothing under compose/ touches
// the disk or the process but through this.

import { join, resolve } from "node:path";
import type { Notes } from "./notes.ts";
import type { Place } from "./place.ts";

export type Variables = Readonly<Record<string, string | undefined>>;

/** Both throw SwarmError: NotFound for a file that is not there. */
export interface Files {
  /** With "\n" between lines. The path "-" is the standard input. */
  text(path: string): string;
  bytes(path: string): Uint8Array;
}

/** "stack": the rules of `docker stack`, for what it takes. "compose": those of today's Compose, for the rest. */
export type Dialect = "stack" | "compose";

export interface Reading {
  readonly dialect: Dialect;
  readonly files: Files;
  readonly env: Variables;
  readonly interpolates: boolean;
  /** Where relative paths begin. */
  readonly folder: string;
  /** What is surely not meant as it is read. */
  readonly warnings: Notes;
  /** What may not be meant as it is read. */
  readonly doubts: Notes;
  /** Counts values that are made, and throws when aliases, ranges or includes have made too many. */
  spend(at: Place | undefined, values: number): void;
}

/** A text counts as one value for so many characters. */
export const CHARACTERS_PER_VALUE = 64;

/** Absolute paths stay as they are written; "~" is the user's home. */
export function absolutePath(path: string, { folder, env }: Reading): string {
  const home = env["HOME"];
  if (path.startsWith("~") && home !== undefined) return join(home, path.slice(1));
  return path.startsWith("/") ? path : resolve(folder, path);
}
