// Tests that an encrypted backup opens only with its passphrase, and only if it is complete and unmodified.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { encryptBackup, decryptBackup } from "../../../../../manager/features/state-backup/encryption.ts";
import { type Backup, decodeBackup, encodeBackup } from "../../../../../manager/features/state-backup/format.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";

const state = Buffer.from("hush".repeat(150_000));
const plain = [...encodeBackup({ clusterId: "c1", index: 7, createdAtMs: 1 }, [state])];
const sealed: Uint8Array[] = [];
for await (const chunk of encryptBackup(plain, "s\u00E9same", seededRandom(1))) sealed.push(chunk);

const open = (chunks: readonly Uint8Array[], passphrase = "s\u00E9same"): Promise<Backup> =>
  decodeBackup(decryptBackup(Readable.from([Buffer.concat(chunks)]), passphrase));

test("an encrypted backup reveals nothing, and opens with any Unicode normalization of its passphrase", async () => {
  assert.doesNotMatch(Buffer.concat(sealed).toString("latin1"), /hushhush|clusterId/);
  assert.ok(state.equals((await open(sealed, "se\u0301same")).state));
});

test("reports a missing, wrong or unnecessary passphrase", async () => {
  await assert.rejects(open(sealed, ""), /it is encrypted; provide its passphrase/);
  await assert.rejects(open(sealed, "barley"), /the passphrase is wrong/);
  await assert.rejects(open(plain), /it is not encrypted/);
});

test("rejects an encrypted backup with a missing chunk", async () => {
  await assert.rejects(open(sealed.slice(0, -1)), /is truncated/);
  await assert.rejects(open(sealed.toSpliced(2, 1)), /used: it is corrupt$/);
});
