// Searches and copies the files of a running daemon, which may rename or remove any of them after it was listed.

import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { diskErrorCode } from "../../../proto/base/disk.ts";

/** Returns the files that contain one of the texts. */
export function filesWith(dir: string, texts: readonly string[]): readonly string[] {
  return [...readFiles(dir).flatMap(({ bytes, path }) => (texts.some((text) => bytes.includes(text)) ? [path] : []))];
}

export function copyFiles({ from, to }: { readonly from: string; readonly to: string }): void {
  for (const { bytes, path } of readFiles(from)) {
    const target = join(to, relative(from, path));
    mkdirSync(dirname(target), { recursive: true, mode: 0o700 });
    writeFileSync(target, bytes, { mode: 0o600 });
  }
}

/** Skips images and containers' root file systems, which are not the node's data. `dir` itself must exist. */
function* readFiles(dir: string): Generator<{ readonly path: string; readonly bytes: Buffer }, undefined> {
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    const path = join(dir, entry.name);
    try {
      if (entry.isFile()) yield { path, bytes: readFileSync(path) };
      else if (entry.isDirectory() && !/^(images|rootfs)$/.test(entry.name)) yield* readFiles(path);
    } catch (error) {
      if (diskErrorCode(error) !== "ENOENT") throw error;
    }
  }
}
