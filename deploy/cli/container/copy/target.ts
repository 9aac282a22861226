// Resolves a copy's destination by the rules of `docker cp`, which are the same in both directions. Pure.

import { basename, join } from "node:path";
import { SwarmError } from "../../../../proto/base/errors.ts";

export interface CopySide {
  /** The path as typed, because a trailing "/" or "/." is significant. */
  readonly typed: string;
  /** Absolute, with the symlink resolved if it is followed. */
  readonly path: string;
  readonly kind: "folder" | "other" | "absent";
}

/** "dir/" and "dir/." denote a directory, even if "dir" is a symlink to one. */
export function denotesDirectory(typed: string): boolean {
  return /(^|\/)\.{0,2}$/.test(typed);
}

/** Returns the path of the copy. Throws InvalidArgument. */
export function targetOf({ from, to }: Readonly<Record<"from" | "to", CopySide>>): string {
  const notDir = [from, to].find(({ kind, typed }) => kind === "other" && denotesDirectory(typed));
  if (notDir !== undefined) throw new SwarmError("InvalidArgument", `${notDir.typed}: not a directory`);
  if (to.kind === "folder")
    return /^\.{0,2}$/.test(basename(from.typed)) ? to.path : join(to.path, basename(from.typed));
  if (to.kind === "other" && from.kind === "folder")
    throw new SwarmError("InvalidArgument", `cannot copy a directory to a file: ${to.typed}`);
  if (from.kind === "other" && denotesDirectory(to.typed))
    throw new SwarmError("InvalidArgument", `no such directory: ${to.typed}`);
  return to.path;
}
