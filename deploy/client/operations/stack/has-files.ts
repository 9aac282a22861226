// Tells a project's directory that has content from one that only marks the place where a service keeps its data.

import { type Dirent, readdirSync } from "node:fs";
import { join } from "node:path";
import { hasErrno } from "../../../../proto/base/errors.ts";

/** Git tracks no empty directories, so a fresh clone has one of these in them. */
const PLACEHOLDERS: ReadonlySet<string> = new Set([".gitkeep", ".gitignore", ".keep"]);

/** False for a missing path, and for a tree of empty directories. True for a file, and for whatever is unreadable. */
export function hasFiles(path: string): boolean {
  let entries: readonly Dirent[];
  try {
    entries = readdirSync(path, { withFileTypes: true });
  } catch (error) {
    return !hasErrno(error, "ENOENT");
  }
  return entries.some((each) => (each.isDirectory() ? hasFiles(join(path, each.name)) : !PLACEHOLDERS.has(each.name)));
}
