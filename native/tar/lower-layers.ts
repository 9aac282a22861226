// Looks up a directory's owner, mode and mtime in the lower layers. A layer inherits them when it has entries in a
// directory but no entry for the directory itself. Blocks, so use it only in a Worker.

import { type BigIntStats, lstatSync } from "node:fs";

export interface DirectoryMetadata {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtimeNs: bigint;
}

/**
 * Returns the metadata from the topmost layer that has the directory, or undefined if it is missing or hidden. `layers`
 * is ordered topmost first and `parts` are the path components.
 */
export function lowerDirectoryMetadata(
  layers: readonly string[],
  parts: readonly string[],
): DirectoryMetadata | undefined {
  for (const layer of layers) {
    const found = follow(layer, parts);
    if (found === "missing") continue;
    if (found === "other") return undefined;
    return {
      mode: Number(found.mode) & 0o7777,
      uid: Number(found.uid),
      gid: Number(found.gid),
      mtimeNs: found.mtimeNs,
    };
  }
  return undefined;
}

/** Returns "other" if a component is a file, symlink or whiteout. Symlinks are never followed. */
function follow(layer: string, parts: readonly string[]): BigIntStats | "missing" | "other" {
  let found: BigIntStats | undefined;
  for (const [index] of parts.entries()) {
    // Names in a layer are byte strings.
    const below = Buffer.from(`/${parts.slice(0, index + 1).join("/")}`, "latin1");
    found = lstatSync(Buffer.concat([Buffer.from(layer), below]), { bigint: true, throwIfNoEntry: false });
    if (found === undefined) return "missing";
    if (!found.isDirectory()) return "other";
  }
  return found ?? "missing";
}
