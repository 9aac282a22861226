// Resolves a copy's destination by the rules of `docker cp`, which are the same in both directions. Pure.

import { join, posix } from "node:path";
import { invalid } from "../../../../proto/base/errors.ts";
import { IS_WINDOWS } from "../../../client/host-files.ts";

export interface CopySide {
  /** The path as typed, because a trailing "/" or "/." is significant. Its separator is "/". */
  readonly typed: string;
  /** Absolute, with the symlink resolved if it is followed. */
  readonly path: string;
  readonly kind: "folder" | "other" | "absent";
  /** Otherwise `path` is in a container, and so a Linux path on every host. */
  readonly isHost?: boolean;
}

/** A host path that contains a colon must start with "/" or ".". */
const IN_CONTAINER = /^([^./:][^:]*):(.*)$/s;
const WINDOWS_PATH = /^([a-z]:[\\/]|\\)/i;

/** Splits CONTAINER:PATH. Returns null for a host path. */
export function inContainer(typed: string): RegExpExecArray | null {
  return IS_WINDOWS && WINDOWS_PATH.test(typed) ? null : IN_CONTAINER.exec(typed);
}

/** "dir/" and "dir/." denote a directory, even if "dir" is a symlink to one. */
export function denotesDirectory(typed: string): boolean {
  return /(^|\/)\.{0,2}$/.test(typed);
}

/** Returns the path of the copy. Throws InvalidArgument. */
export function targetOf({ from, to }: Readonly<Record<"from" | "to", CopySide>>): string {
  const notDir = [from, to].find(({ kind, typed }) => kind === "other" && denotesDirectory(typed));
  if (notDir !== undefined) throw invalid(`${notDir.typed}: not a directory`);
  if (to.kind === "folder") {
    const name = posix.basename(from.typed);
    if (/^\.{0,2}$/.test(name)) return to.path;
    return to.isHost === true ? join(to.path, name) : posix.join(to.path, name);
  }
  if (to.kind === "other" && from.kind === "folder") throw invalid(`cannot copy a directory to a file: ${to.typed}`);
  if (from.kind === "other" && denotesDirectory(to.typed)) throw invalid(`no such directory: ${to.typed}`);
  return to.path;
}
