// A list of the files that an image or a project put into a volume, to tell later who has changed them. Times are left
// out, because a rebuild or a checkout changes them all. Names are in latin1, because they need not be UTF-8.

import { cleanPath } from "../../base/path.ts";

export interface Access {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export interface Entry extends Access {
  /** DIRECTORY, or a hash that covers the type and the data. */
  readonly content: string;
  /** Only for "/" of a project: whether the list lacks what was sent to a name earlier. The innermost name decides. */
  readonly gaps?: readonly (readonly [name: string, isGap: boolean])[] | undefined;
}

/** By paths such as "/lib/a.js". The directory itself is "/". */
export type FileList = ReadonlyMap<string, Entry>;

export const DIRECTORY = "directory";

/** It differs between clones and changes with every commit, which is no reason to restart anything. */
export const REPOSITORY = "/.git";

/** The endings of a database and its journal in SQLite, DuckDB and Redis. Their versions must never be mixed. */
const JOURNALS = [
  ["", "-wal"],
  ["", "-shm"],
  ["", "-journal"],
  ["", ".wal"],
  [".base.rdb", ".incr.aof"],
  [".base.aof", ".incr.aof"],
] as const;

/** The names of the files that would be one database with this one. */
export function companionsOf(name: string): readonly string[] {
  const swapped = (from: string, to: string): readonly string[] =>
    name.endsWith(from) ? [name.slice(0, name.length - from.length) + to] : [];
  return JOURNALS.flatMap(([database, journal]) => [...swapped(database, journal), ...swapped(journal, database)]);
}

export function isSameAccess(a: Access | undefined, b: Access | undefined): boolean {
  return a?.mode === b?.mode && a?.uid === b?.uid && a?.gid === b?.gid;
}

export function isSameEntry(a: Entry | undefined, b: Entry | undefined): boolean {
  return a?.content === b?.content && isSameAccess(a, b);
}

/** A merge removes files by these names, which it encodes as latin1, so one from elsewhere must be checked. */
export function isListName(name: string): boolean {
  return name.length <= 4_096 && !/[\0\u0100-\uFFFF]/.test(name) && cleanPath(name) === name;
}

/** The name itself, then each directory above it. */
export function* selfAndParents(name: string): Generator<string, void, undefined> {
  for (let end = name.length; end > 1; end = name.lastIndexOf("/", end - 1)) yield name.slice(0, end);
  yield "/";
}

/** The value of the closest key at or above the name. */
export function innermost<T>(name: string, values: ReadonlyMap<string, T>): T | undefined {
  const key = selfAndParents(name).find((each) => values.has(each));
  return key === undefined ? undefined : values.get(key);
}
