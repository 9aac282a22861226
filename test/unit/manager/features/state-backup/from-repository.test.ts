// Tests that a state which a node forged or uploaded again is not taken for the newest one.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { encryptBackup } from "../../../../../manager/features/state-backup/encryption.ts";
import { encodeBackup } from "../../../../../manager/features/state-backup/format.ts";
import { type FetchedState, fetchClusterState } from "../../../../../manager/features/state-backup/from-repository.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { BackupRepository } from "../../../../../proto/gen/backup-specs.ts";
import type { StoredBackup } from "../../../../../proto/model/volume/repository.ts";

const MADE_AT_MS = Date.parse("2025-01-06T00:00Z");
const plain = [...encodeBackup({ clusterId: "c1", index: 7, createdAtMs: MADE_AT_MS }, [Buffer.from("state")])];
const encrypted = (passphrase: string): Promise<Uint8Array[]> =>
  Array.fromAsync(encryptBackup(plain, passphrase, seededRandom(1)));

function fetch(
  chunks: readonly (Promise<never> | Uint8Array)[],
  listed: readonly Partial<StoredBackup>[],
  ref = "",
): Promise<FetchedState> {
  const backups = listed.map((changes): StoredBackup => ({
    id: "aa11",
    kind: "cluster",
    createdAtMs: MADE_AT_MS + 5_000,
    volume: "",
    stack: "",
    node: "m1",
    clusterId: "c1",
    series: "",
    sizeBytes: 1,
    entries: 1,
    capacityBytes: 0,
    ...changes,
  }));
  return fetchClusterState(
    { list: () => Promise.resolve({ backups, isTruncated: false }), fetchState: () => Readable.from(chunks) },
    { repository: BackupRepository.create(), passphrase: "sesame", ref },
    new AbortController().signal,
  );
}

test("the time comes from inside the state, and an old state with a new date must be chosen by ID", async () => {
  const chunks = await encrypted("sesame");
  assert.partialDeepStrictEqual(await fetch(chunks, [{}, { id: "bb22" }]), { id: "aa11", createdAtMs: MADE_AT_MS });
  const replayed = [{ createdAtMs: MADE_AT_MS + 3_600_000 }];
  await assert.rejects(fetch(chunks, replayed), /listed as the newest, but .* from 2025-01-06T00:00/);
  assert.equal((await fetch(chunks, replayed, "aa")).createdAtMs, MADE_AT_MS);
});

test("a state without the passphrase is rejected even by ID", async () => {
  await assert.rejects(fetch(plain, [{}], "aa11"), /not encrypted\): it may be forged/);
  await assert.rejects(fetch(await encrypted("guess"), [{}]), /may be forged/);
});

test("the choice must be unambiguous", async () => {
  await assert.rejects(fetch([], []), /has no backup of a cluster's state/);
  await assert.rejects(fetch([], [{}, { id: "bb22", clusterId: "c2" }]), /several clusters/);
  await assert.rejects(fetch([], [{}, { id: "aa22" }], "aa"), /ambiguous/);
});

test("a state that cannot be read names the previous one", async () => {
  const damaged = [Promise.reject(new SwarmError("Internal", "a pack is missing"))];
  await assert.rejects(fetch(damaged, [{}, { id: "bb22" }]), /aa11: a pack is missing; .* --backup bb22/);
});
