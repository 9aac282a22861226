// Packs an unpacked layer into a deterministic tar, reversing layer-applier.ts. Whiteouts and opaque directories are
// converted from overlayfs format to OCI format. Blocks, so use it only in a Worker.

import { close, openRoot } from "./layer-syscalls.ts";
import { TreePacker } from "./tree-packer.ts";

/**
 * Passes the archive to `write` in chunks, each valid only during the call. Returns the total file size and the number
 * of entries.
 */
export function packLayer(
  dir: string,
  write: (bytes: Uint8Array) => void,
): { readonly fileBytes: number; readonly entries: number } {
  const root = openRoot(dir);
  try {
    const packer = new TreePacker({ isLayer: true });
    for (const piece of packer.pack(root, { name: ".", path: "" })) write(piece);
    return packer;
  } finally {
    close(root);
  }
}
