// Volumes with a size in a node's trash: their history, replicas, and kept snapshots.

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { addToHistory, listHistory } from "../../agent/volume/btrfs/history/entries.ts";
import { listVolumeSnapshots, removeVolumeSnapshot } from "../../agent/volume/btrfs/listing.ts";
import { snapshotLive } from "../../agent/volume/btrfs/live.ts";
import { trashRestoreHandler } from "../../agent/volume/trash/jobs.ts";
import { ActivateWork, RestoreWork } from "../../proto/gen/volume-jobs.ts";
import { testJobRun } from "./support/jobs.ts";
import { NAME, SizedNode, signal } from "./support/sized.ts";

async function homeWith(t: TestContext, text: string): Promise<SizedNode> {
  const node = await SizedNode.home(t);
  node.write("file", text);
  node.isMember = true;
  return node;
}

/** Restores the only entry, and returns its data directory. */
async function restore({ volumes }: SizedNode, volume: string): Promise<string> {
  const [entry, ...others] = volumes.trash.list();
  assert.deepEqual([entry?.record.name, others], [NAME, []]);
  const value = RestoreWork.create({ stagedId: "back", source: { data: { $case: "trashEntryId", value: entry?.id } } });
  await trashRestoreHandler(volumes).run(testJobRun({ volume, work: { $case: "restore", value } }));
  await volumes.copies.activate(volume, ActivateWork.create({ stagedId: "back", lineage: "new", epoch: 1 }), signal);
  assert.deepEqual(volumes.trash.list(), []);
  return volumes.dirOf(volume);
}

test("a volume whose files are only in its history is kept, and restored with that history", async (t) => {
  const node = await homeWith(t, "deleted");
  const poolOf = async () => (await node.volumes.sized()).pool(node.volumes.copies.find(NAME), signal);
  const pool = await poolOf();
  await pool.withTemporary(async (dir) => {
    await snapshotLive(pool, dir, signal);
    await addToHistory(pool, dir, { id: "0123456789ab", kind: "release", createdAtMs: Date.now() });
  }, signal);
  rmSync(join(node.data, "file"));
  await node.volumes.remove(NAME, signal);
  assert.deepEqual(node.mounts(), []);
  await node.restart();
  await restore(node, NAME);
  const kept = (await listHistory(await poolOf())).find(({ id }) => id === "0123456789ab");
  assert.equal(readFileSync(join(kept?.dir ?? "", "data/file"), "utf8"), "deleted");
});

test("a replica is kept unless its home is known to exist, and is restored as a writable volume", async (t) => {
  const [home, replica] = [await homeWith(t, "last copy"), await SizedNode.start(t)];
  replica.isMember = true;
  await replica.pull(home);
  await replica.volumes.remove(NAME, signal, { hasSuccessor: true });
  assert.deepEqual(replica.volumes.trash.list(), []);
  await replica.pull(home);
  await replica.volumes.remove(NAME, signal);
  await restore(replica, NAME);
  replica.write("other", "");
  assert.equal(replica.read("file"), "last copy");
});

test("a kept snapshot that is removed can be restored, also after its volume is gone", async (t) => {
  const node = await homeWith(t, "diverged");
  await node.retire(2);
  const sized = await node.volumes.sized();
  const kept = (await listVolumeSnapshots(sized, NAME, signal)).find(({ kind }) => kind === "kept");
  await removeVolumeSnapshot(sized, { name: NAME, id: kept?.id ?? "" }, signal);
  assert.equal((await node.disk())?.diverged, false);
  await node.volumes.remove(NAME, signal, { hasSuccessor: true });
  assert.equal(readFileSync(join(await restore(node, "rescued"), "file"), "utf8"), "diverged");
});
