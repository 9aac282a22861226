// Tests when a node's key is encrypted, and when its lock file is created and removed.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { NodeLock } from "../../../../deploy/daemon/autolock/node-lock.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { newUnlockKey } from "../../../../proto/model/autolock/unlock-key.ts";

const unlockKey = newUnlockKey(systemRandom);
const MANAGER = { role: "manager", unlockKey } as const;
const WORKER = { role: "worker", unlockKey: "" } as const;

function open(t: TestContext): { readonly dir: string; readonly lock: NodeLock; readonly hasFile: () => boolean } {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-lock-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return { dir, lock: new NodeLock(dir, systemRandom), hasFile: () => existsSync(join(dir, "node/autolock")) };
}

test("a new manager's key is encrypted, and a credential unlocks it", async (t) => {
  const { dir, lock } = open(t);
  const stored = await lock.wrap("the key", MANAGER);
  await lock.disk.load();
  assert.throws(() => lock.unwrap(stored), /encrypted by autolock/);
  const environment = { CREDENTIALS_DIRECTORY: dir };
  assert.equal(await lock.unlockWithCredential(environment), "");
  writeFileSync(join(dir, "tsswarm-unlock-key"), "nonsense");
  assert.match(await lock.unlockWithCredential(environment), /does not unlock this node: invalid key string/);
  assert.equal(lock.disk.isLocked, true);
  writeFileSync(join(dir, "tsswarm-unlock-key"), `${unlockKey}\n`);
  assert.equal(await lock.unlockWithCredential(environment), "");
  assert.equal(lock.unwrap(stored), "the key");
});

test("a renewal does not lock a manager whose state is still unencrypted", async (t) => {
  const { dir, hasFile, lock } = open(t);
  mkdirSync(join(dir, "manager"));
  assert.equal(await lock.wrap("the key", MANAGER), "the key");
  assert.equal(hasFile(), false);
});

test("a demotion removes the lock, but not under a promotion that overlaps it", async (t) => {
  const { hasFile, lock } = open(t);
  await lock.wrap("first", MANAGER);
  for (const isReleaseFirst of [true, false]) {
    assert.equal(await lock.wrap("as worker", WORKER), "as worker");
    const released = isReleaseFirst ? lock.release() : undefined;
    const [stored] = await Promise.all([lock.wrap("promoted", MANAGER), released ?? lock.release()]);
    await lock.disk.load();
    lock.disk.unlock(unlockKey);
    assert.equal(lock.unwrap(stored), "promoted");
  }
  await lock.wrap("as worker", WORKER);
  await lock.release();
  assert.equal(hasFile(), false);
});
