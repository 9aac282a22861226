// Tests the size that an entry counts against the limits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { type Entry, entryBytes } from "raft-ts";

/** Encodes a raftpb record with every field that is never omitted. */
function encoded({ type, term, index, data }: Entry): Uint8Array {
  const writer = new BinaryWriter().uint32(8).uint64(type).uint32(16).uint64(term).uint32(24).uint64(index);
  if (data.length > 0) writer.uint32(34).bytes(data);
  return writer.finish();
}

test("an entry's size equals that of its protobuf encoding", () => {
  const places = [1, 127, 128, 16_383, 16_384, 2 ** 31, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER];
  for (const term of places) {
    for (const index of places) {
      for (const length of [0, 1, 127, 128, 70_000]) {
        const entry: Entry = { type: 1, term, index, data: new Uint8Array(length) };
        assert.equal(entryBytes(entry), encoded(entry).length, `term ${term}, index ${index}, ${length} bytes`);
      }
    }
  }
});
