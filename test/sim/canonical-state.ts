// Converts a saved state to a canonical form that is independent of write order: one string per object, sorted.

import { BinaryReader } from "@bufbuild/protobuf/wire";
import { stripLevelStamp } from "../../proto/model/stored-changes.ts";

export function canonicalState(saved: Uint8Array): readonly string[] {
  const bytes = stripLevelStamp(saved);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
  const reader = new BinaryReader(bytes);
  const objects: string[] = [];
  // Each top-level field is one object.
  while (reader.pos < reader.len) {
    const start = reader.pos;
    reader.skip(reader.tag()[1]);
    objects.push(text.slice(start, reader.pos));
  }
  return objects.sort();
}
