// Real restic on repositories that lose data, fill up, keep what should be deleted, or are locked.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { despitePrune } from "../../agent/volume/restic/pack-index.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { repositoryTroubleOf } from "../../proto/model/volume/repository.ts";
import { PASSPHRASE, resticRig, writeLock } from "./support/restic.ts";

const DATA_BYTES = 1_000_000;

async function open(t: TestContext, url?: string) {
  const { location, plain, repositories, restic } = resticRig(t);
  const { signal } = t;
  let repository = await repositories.connect({ ...location, url: url ?? location.url }, PASSPHRASE, signal);
  const data = join(repository.url, "data");
  return {
    plain,
    repositories,
    repository,
    restic,
    store: async (bytes = randomBytes(DATA_BYTES), onWaiting = (_reason: string): void => undefined) => {
      const state = { clusterId: "c", node: "m", chunks: Readable.from([bytes]), onWaiting };
      return (await repositories.storeState(repository, state, signal)).id;
    },
    fetch: async (id: string) => Buffer.concat(await Array.fromAsync(repositories.fetchState(repository, id, signal))),
    /** Returns the IDs of the backups that are then listed as damaged, or undefined if the repository is intact. */
    check: async (share?: { part: number; parts: number }) => {
      repository = { ...repository, damage: await repositories.findDamage(repository, share, signal) };
      if (repository.damage === undefined) return undefined;
      assert.equal(repository.damage.isPartial, false, repository.damage.summary);
      const { backups } = await repositories.list(repository, undefined, signal);
      return backups.filter(({ isDamaged }) => isDamaged).map(({ id }) => id);
    },
    pack: (kind: "data" | "tree") =>
      readdirSync(data, { recursive: true, encoding: "utf8" })
        .map((name) => join(data, name))
        .find((path) => basename(path).length === 64 && statSync(path).size > 10_000 === (kind === "data")) ?? "",
  };
}

function corrupt(path: string): void {
  writeFileSync(path, readFileSync(path).fill(0, 40, 60));
}

function smallDisk(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-small-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=3m", "tmpfs", dir]);
  t.after(() => {
    execFileSync("umount", ["-l", dir]);
    rmSync(dir, { recursive: true });
  });
  return dir;
}

test("after a file is lost, a backup fails until the index is repaired, and then stores the data again", async (t) => {
  const { check, fetch, pack, repositories, repository, store } = await open(t);
  const bytes = randomBytes(DATA_BYTES);
  const first = await store(bytes);
  const lost = pack("data");
  await store();
  rmSync(lost);
  await assert.rejects(store(bytes), (error) => repositoryTroubleOf(error) === "damaged");
  await repositories.repairIndex(repository, t.signal);
  assert.deepEqual(await check(), [first]);
  await assert.rejects(repositories.prune(repository, "routine", t.signal), /lists the damaged backups/);
  assert.deepEqual(await fetch(await store(bytes)), bytes);
  assert.equal(await check({ part: 1, parts: 1 }), undefined);
});

test("a corrupt file is found in its share, is remembered, and fails only the backups that need it", async (t) => {
  const { check, fetch, pack, repositories, repository, store } = await open(t);
  const bytes = randomBytes(DATA_BYTES);
  const first = await store(bytes);
  const path = pack("data");
  corrupt(path);
  const part = 1 + (Number.parseInt(basename(path).slice(0, 2), 16) % 2);
  assert.equal(await check({ part: 3 - part, parts: 2 }), undefined);
  assert.deepEqual(await check({ part, parts: 2 }), [first]);
  await assert.rejects(fetch(first), (error) => repositoryTroubleOf(error) === "damaged");
  await assert.rejects(store(bytes), /discarded because it needs a corrupt file/);
  await store();
  assert.deepEqual(await check(), [first]);
  await repositories.forget(repository, [first], t.signal);
  await repositories.prune(repository, "thorough", t.signal);
  assert.equal(await check(), undefined);
});

test("a corrupt or lost directory is found despite the cache, and a corrupt index is repaired", async (t) => {
  const { check, pack, repositories, repository, store } = await open(t);
  const first = await store();
  const index = join(repository.url, "index");
  corrupt(join(index, readdirSync(index)[0] ?? ""));
  assert.equal(await repositories.isIndexSound(repository, t.signal), false);
  await repositories.repairIndex(repository, t.signal);
  assert.equal(await check(), undefined);
  corrupt(pack("tree"));
  assert.deepEqual(await check(), [first]);
  rmSync(pack("tree"));
  await repositories.repairIndex(repository, t.signal);
  assert.deepEqual(await check(), [first]);
});

test("space is freed on a disk without a free byte", async (t) => {
  const { fetch, repositories, repository, store } = await open(t, smallDisk(t));
  const [old, kept] = [await store(), await store()];
  await assert.rejects(
    store(randomBytes(2 * DATA_BYTES)),
    /it is full.*destination rm-backup.*trash purge.*destination prune/,
  );
  assert.throws(() => writeFileSync(join(repository.url, "other"), Buffer.alloc(3 * DATA_BYTES)), /ENOSPC/);
  await repositories.forget(repository, [old], t.signal);
  await repositories.prune(repository, "routine", t.signal);
  await store(randomBytes(DATA_BYTES / 2));
  assert.equal((await fetch(kept)).length, DATA_BYTES);
});

test("a removal that the storage does not carry out fails", async (t) => {
  const { pack, repositories, repository, restic, store } = await open(t, smallDisk(t));
  const id = await store();
  // Some versions of restic exit with 0 when the storage denies the deletion.
  const path = join(restic.options.dir, "forgetful");
  writeFileSync(path, `#!/bin/sh\n[ "$1" = forget ] || exec /usr/bin/restic "$@"\n`, { mode: 0o755 });
  const denied = resticRig(t, { path }).repositories;
  await assert.rejects(denied.forget(repository, [id], t.signal), /did not delete backup/);
  execFileSync("chattr", ["+i", join(pack("data"), "..")]);
  await repositories.forget(repository, [id], t.signal);
  await assert.rejects(repositories.prune(repository, "routine", t.signal), /did not delete unused data/);
});

test("a backup says that it waits for a lock, which only force removes before it expires", async (t) => {
  const { plain, repositories, repository, store } = await open(t);
  writeLock(repository.url, await plain("cat", "masterkey"), Date.now());
  const waiting = Promise.withResolvers<string>();
  const backup = store(undefined, waiting.resolve);
  assert.match(await waiting.promise, /has locked it.*destination unlock/);
  await assert.rejects(repositories.unlock(repository, "expired", t.signal), /add --force/);
  assert.equal(await repositories.unlock(repository, "all", t.signal), 1);
  await backup;
});

test("a failed read is repeated only if a prune ran meanwhile", async (t) => {
  const { plain, repository, restic, store } = await open(t);
  const id = await store();
  let reads = 0;
  const read = async (): Promise<never> => {
    if (++reads === 1) await plain("forget", "--prune", id);
    throw new SwarmError("Unavailable", `read ${reads} failed`);
  };
  await assert.rejects(despitePrune({ repository, restic }, read, t.signal), /read 2 failed/);
});
