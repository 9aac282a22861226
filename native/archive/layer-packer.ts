// Packs the folder of an unpacked layer as a tar again, the same bytes for the same folder: the counterpart of layer-applier.ts.
// Whiteouts and opaque directories leave overlayfs' form. Blocking: for a Worker.

import { close, openRoot } from "./layer-files.ts";
import { TreePacker } from "./tree-packer.ts";

/** Tells the archive's bytes piece by piece; each is valid during the call only. Answers the sum of the lengths of its files, and its entries. */
export function packLayer(
  folder: string,
  write: (bytes: Uint8Array) => void,
): { readonly fileBytes: number; readonly entries: number } {
  const root = openRoot(folder);
  try {
    const packer = new TreePacker({ isLayer: true });
    for (const piece of packer.pack(root, { name: ".", path: "" })) write(piece);
    return packer;
  } finally {
    close(root);
  }
}
