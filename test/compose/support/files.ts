// Writes a project's files from a description.

import { chmodSync, chownSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

type Entry = { readonly text?: string; readonly mode?: number; readonly owner?: number } | { readonly link: string };

/** By relative path. A string is a file's text, and a path that ends in a slash is a directory. */
export type Files = Readonly<Record<string, string | Entry>>;

export function writeFiles(dir: string, files: Files): void {
  for (const [name, given] of Object.entries(files)) {
    const [path, entry] = [join(dir, name), typeof given === "string" ? { text: given } : given];
    mkdirSync(dirname(path), { recursive: true });
    if ("link" in entry) {
      symlinkSync(entry.link, path);
      continue;
    }
    if (name.endsWith("/")) mkdirSync(path, { recursive: true });
    else writeFileSync(path, entry.text ?? "");
    if (entry.owner !== undefined) chownSync(path, entry.owner, entry.owner);
    if (entry.mode !== undefined) chmodSync(path, entry.mode);
  }
}
