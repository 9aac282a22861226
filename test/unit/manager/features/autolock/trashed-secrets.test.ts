// Tests that a secret without a stack stays encrypted and restorable in the trash, through autolock, a new unlock key,
// a restart, and a restore of the cluster's state.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { Manager } from "../../../../../manager/app/manager.ts";
import type { GroupManagerOptions } from "../../../../../manager/app/types.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { ClusterSpec, FileSpec } from "../../../../../proto/gen/specs.ts";
import { RestoreTrashRequest } from "../../../../../proto/gen/trash-control.ts";
import { DiskLock, type LockFile } from "../../../../../proto/model/autolock/disk-lock.ts";
import { LOCAL, type Machine, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";

const CONTENT = "the content of a removed secret";
const PASSPHRASE = "a long passphrase for the backup";
const kind = FileKind.SECRET;

class LockedGroup extends ManagerGroup {
  readonly #locks = new Map<Machine, DiskLock>();

  lockOf(machine: Machine): DiskLock {
    return this.#locks.getOrInsertComputed(machine, () => new DiskLock(memoryFile(), seededRandom(this.#locks.size)));
  }

  override options(machine: Machine): GroupManagerOptions {
    return { ...super.options(machine), lock: this.lockOf(machine) };
  }
}

function memoryFile(): LockFile {
  let stored: string | undefined;
  return {
    path: "autolock",
    read: () => Promise.resolve(stored),
    write: (text) => Promise.resolve(void (stored = text)),
    remove: () => Promise.resolve((stored = undefined)),
    sync: () => Promise.resolve(),
  };
}

test("a secret in the trash stays encrypted and restorable under autolock, and in a backup of the state", async (t) => {
  const group = new LockedGroup({ seed: 1 });
  t.after(() => group.close());
  const first = await group.init();
  const { control } = group.leader();
  const create = (name: string, text: string): Promise<unknown> =>
    control.createFile({ kind, spec: FileSpec.create({ name }), data: Buffer.from(text) }, LOCAL);
  await group.settle(create("key", CONTENT));
  await group.settle(control.removeFile({ kind, ref: "key" }, LOCAL));
  // Like a renewal of the node's key, this adds an entry to the log.
  let renewals = 0;
  const renew = async (): Promise<void> => {
    await create(`renewal${(renewals += 1)}`, "other");
  };
  const following = group
    .leader()
    .followUnlockKey(renew, first.stop.signal)
    .catch(() => undefined);
  const keys = [];
  for (const rotateUnlockKey of [false, true]) {
    const version = (await group.settle(control.getCluster({}, LOCAL))).meta?.version ?? 0;
    const request = UpdateClusterRequest.create({ version, rotateUnlockKey });
    await group.settle(control.updateCluster({ ...request, spec: ClusterSpec.create({ autolock: true }) }, LOCAL));
    const { key } = await group.settle(control.getUnlockKey({}, LOCAL));
    await group.until("the disk has the new key", () => group.lockOf(first).isAt(key));
    keys.push(key);
  }
  const [oldKey = "", newKey = ""] = keys;
  // The backup's key is derived in real time.
  const [chunks] = await Promise.all([
    Array.fromAsync(group.leader().backup(never, PASSPHRASE)),
    group.clock.advance(1_000),
  ]);
  const backup = Buffer.concat(chunks);
  assert.ok(!backup.includes(CONTENT));

  const reopenAndRestore = async (machine: Machine): Promise<void> => {
    const { disk } = machine;
    assert.deepEqual(
      disk.paths.filter((path) => disk.peek(path).includes(CONTENT)),
      [],
    );
    group.kill(machine);
    const lock = group.lockOf(machine);
    await lock.load();
    await assert.rejects(group.restart(machine), /encrypted by autolock/);
    assert.throws(() => lock.unlock(oldKey), /invalid key provided/);
    lock.unlock(newKey);
    const manager = await group.restart(machine);
    await group.until("it leads", () => manager.status().role === "leader");
    await group.settle(manager.control.restoreTrash(RestoreTrashRequest.create({ ref: "key" }), LOCAL));
    // No call returns a secret's content, but this one compares it.
    const { unchanged } = await group.settle(
      manager.control.setFile({ kind, ref: "key", data: Buffer.from(CONTENT) }, LOCAL),
    );
    assert.equal(unchanged, true);
    group.kill(machine);
  };
  await reopenAndRestore(first);
  await following;

  const second = Object.assign(group.addMachine(), { nodeId: "n".repeat(25) });
  const { csrPem } = await newKeyAndRequest();
  const request = { backup: Readable.from([backup]), passphrase: PASSPHRASE, apply: true, csrPem };
  const { manager } = await Manager.restore(
    group.options(second),
    { ...request, nodeId: second.nodeId, availability: 0 },
    never,
  );
  group.run(second, manager);
  await group.until("it leads", () => manager.status().role === "leader");
  await reopenAndRestore(second);
});
