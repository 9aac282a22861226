// Fuzzes the decoders of WAL records and their payloads. None may throw, a damaged record must not be accepted, and what
// decodes must survive being written again.

import assert from "node:assert/strict";
import * as payload from "../../manager/persistence/replication/storage/payload.ts";
import {
  RecordType,
  decodeRecord,
  encodeRecord,
  findRecord,
} from "../../manager/persistence/replication/storage/record.ts";
import { decodeSegment, encodeSegment } from "../../manager/persistence/replication/storage/segment.ts";
import type { Target } from "./mutate.ts";

const hard = { term: 2, vote: 1, commit: 7 };
const position = { index: 7, term: 2 };
const batch = {
  hard,
  entries: [8, 9].map((index) => ({ index, term: 2, type: 0 as const, data: Buffer.from("data") })),
};
const head = payload.encodeHead({ meta: { raftId: 1, nodeId: "node", clusterId: "cluster" }, hard, base: position });
const PAYLOADS = [
  head,
  encodeSegment({ position: { segment: 1, firstIndex: 8 }, head }),
  payload.encodeBatch(batch),
  payload.encodeInstalled({ position, batch }),
];
const RECORDS = PAYLOADS.map((bytes, at) => {
  const fields = { type: RecordType.ENTRIES, keyId: 0, sequence: at + 1, syncedSequence: at, previousCrc: 0 };
  return Buffer.from(encodeRecord({ ...fields, payload: bytes }).bytes);
});

export const wal: Target = {
  samples: [...PAYLOADS, Buffer.concat(RECORDS)],
  tokens: [
    "\0",
    "\x01",
    "\xff",
    "\0".repeat(8),
    "\xff".repeat(4),
    "\x7f\xff\xff\xff",
    "\0\x1f\xff\xff\xff\xff\xff\xff",
  ],
  check(input) {
    for (const offset of [0, findRecord(input, { offset: 1, sequence: 1 }) ?? 0]) {
      const decoded = decodeRecord(input, offset);
      if (decoded.kind !== "record") continue;
      const found = input.subarray(offset, offset + decoded.record.bytes);
      assert.ok(
        RECORDS.some((record) => record.equals(found)),
        "a damaged record was accepted",
      );
    }
    payload.decodeHead(decodeSegment(input)?.head ?? input);
    for (const found of [payload.decodeBatch(input), payload.decodeInstalled(input)?.batch]) {
      if (found === undefined) continue;
      assert.ok(
        found.entries.every(({ index }) => Number.isSafeInteger(index)),
        "an index is not a safe integer",
      );
      assert.deepEqual(payload.decodeBatch(payload.encodeBatch(found)), found);
    }
  },
};
