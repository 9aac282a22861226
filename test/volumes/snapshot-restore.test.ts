// Restores from snapshots with real btrfs: in place, into other volumes, from a peer, and from the trash.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { sentFiles, storeList } from "../../agent/volume/sent/lists.ts";
import { SEED_LABEL } from "../../proto/model/volume/directory.ts";
import { MIB, NAME, SizedNode, sh, signal } from "./support/sized.ts";
import { historyOf, install, purge, restore, stage, sweep, takeSnapshot } from "./support/snapshot-restores.ts";

/** The volume has "new", and the snapshot "old". */
async function changed(t: TestContext): Promise<readonly [SizedNode, string]> {
  const node = await SizedNode.home(t);
  node.write("file", "old");
  const id = await takeSnapshot(node);
  node.write("file", "new");
  return [node, id];
}

const textOf = ({ dir }: SizedNode, name: string): string => readFileSync(join(dir, name, "_data/file"), "utf8");
const kindsOf = async (node: SizedNode, name?: string): Promise<string> =>
  (await historyOf(node, name)).map(({ kind }) => kind).join(" ");
const lastEntry = ({ volumes }: SizedNode): string => volumes.trash.list().at(-1)?.id ?? assert.fail("no entry");

test("a restore in place keeps newer snapshots, can be undone, and reaches a replica incrementally", async (t) => {
  const [home, replica] = [await SizedNode.home(t), await SizedNode.start(t)];
  home.write("large", randomBytes(20 * MIB));
  home.write("file", "old");
  const id = await takeSnapshot(home);
  home.write("file", "newer");
  const newer = await takeSnapshot(home);
  home.write("file", "newest");
  await replica.pull(home);
  await restore(home, { id, epoch: 2 });
  assert.deepEqual([home.read("file"), await kindsOf(home)], ["old", "timed timed replaced"]);
  assert.ok((await replica.pull(home, { epoch: 2 })) < MIB);
  await replica.activate(10);
  assert.equal(replica.read("file"), "old");

  const trashEntryId = lastEntry(home);
  await restore(home, { id: newer, epoch: 3 });
  assert.equal(home.read("file"), "newer");
  await restore(home, { trashEntryId, epoch: 4 });
  assert.deepEqual([home.read("file"), await kindsOf(home)], ["newest", "timed timed replaced replaced"]);
  assert.equal(home.volumes.trash.list().length, 2);
  assert.deepEqual(readdirSync(join(home.path, "pool/staged")), []);
});

test("a replica that is restored from its own history keeps its newest data in the trash", async (t) => {
  const [home, replica] = [await SizedNode.home(t), await SizedNode.start(t)];
  for (const text of ["old", "new"]) {
    home.write("file", text);
    await replica.pull(home);
  }
  await restore(replica, { id: (await historyOf(replica))[0]?.id ?? assert.fail("no history"), epoch: 2 });
  assert.equal(replica.read("file"), "old");
  await restore(replica, { trashEntryId: lastEntry(replica), epoch: 3 });
  assert.equal(replica.read("file"), "new");
});

test("a restore that is given up, or finds the volume in use, changes nothing", async (t) => {
  const [node, id] = await changed(t);
  await assert.rejects(stage(node, { id: "0".repeat(12), epoch: 2 }), /no longer has snapshot/);
  await stage(node, { id, epoch: 2 });
  await node.hold();
  await assert.rejects(install(node, { epoch: 2 }), /in use/);
  await sweep(node);
  assert.deepEqual([node.read("file"), await kindsOf(node), node.volumes.trash.list()], ["new", "timed", []]);
  assert.deepEqual(readdirSync(join(node.path, "pool/staged")), []);
});

test("a daemon that is killed at any step has the old data with the old epoch, or the new with the new", async (t) => {
  const [node, id] = await changed(t);
  const script = join(import.meta.dirname, "support/killed-node.ts");
  const seen = new Set<string>();
  // Every third step keeps the test short, and still ends on both sides of the commit.
  for (let step = 0, epoch = 2, isKilled = true; isKilled; step += 3, epoch += 1) {
    await stage(node, { id, epoch });
    const args = [script, `install=${epoch}`, String(step), node.dir, node.dir];
    const child = spawnSync(process.execPath, args, { encoding: "utf8", timeout: 60_000 });
    isKilled = child.signal === "SIGKILL";
    assert.ok(isKilled || child.status === 0, child.stderr);
    await node.restart();
    await sweep(node);
    const isCommitted = (await node.disk())?.epoch === epoch;
    assert.equal(node.read("file"), isCommitted ? "old" : "new", `step ${step}`);
    if (isKilled) seen.add(node.read("file"));
    if (!isCommitted) continue;
    await restore(node, { trashEntryId: lastEntry(node), epoch: (epoch += 1) });
    assert.equal(node.read("file"), "new");
  }
  assert.deepEqual([...seen], ["new", "old"]);
});

test("replaced data takes none of the volume's size, and its room returns with the purge", async (t) => {
  const node = await SizedNode.home(t);
  await node.resize(512 * MIB);
  const id = await takeSnapshot(node);
  sh(`head -c 350M /dev/urandom > ${node.data}/first`);
  await restore(node, { id, epoch: 2 });
  sh(`head -c 350M /dev/urandom > ${node.data}/second; sync -f ${node.data}; rm ${node.data}/second`);
  const grownBytes = statSync(node.image).size;
  await node.restart();
  await sweep(node);
  assert.equal(statSync(node.image).size, grownBytes);
  await purge(node, lastEntry(node));
  assert.deepEqual([statSync(node.image).size, await kindsOf(node)], [512 * MIB, "timed"]);
});

test("replaced data can be restored under another name, also once its volume is deleted", async (t) => {
  const [node, id] = await changed(t);
  await restore(node, { id, epoch: 2 });
  const first = lastEntry(node);
  node.write("file", "later");
  await restore(node, { id, epoch: 3 });
  const second = lastEntry(node);
  await restore(node, { trashEntryId: first, to: "beside", epoch: 4 });
  assert.deepEqual([textOf(node, "beside"), node.read("file")], ["new", "old"]);
  await node.volumes.remove(NAME, signal, { skipsTrash: true });
  await node.restart();
  await restore(node, { trashEntryId: second, epoch: 5 });
  assert.deepEqual([node.read("file"), node.volumes.trash.list()], ["later", []]);
  assert.ok(node.mounts().every((path) => !path.includes(".trash")));
});

test("another volume gets the files without the history, and a plain one stays plain", async (t) => {
  const [node, id] = await changed(t);
  await restore(node, { id, to: "sized", epoch: 2 });
  assert.deepEqual([textOf(node, "sized"), await kindsOf(node, "sized")], ["old", ""]);
  assert.equal(node.volumes.get("sized").options["size"], "128M");
  await node.volumes.create({ name: "plain", driver: "", labels: {}, options: {} }, signal);
  await restore(node, { to: "plain", epoch: 3 });
  assert.deepEqual([textOf(node, "plain"), node.volumes.get("plain").options], ["new", {}]);
  assert.deepEqual([node.read("file"), await kindsOf(node)], ["new", "timed"]);
});

test("a peer serves a snapshot of the job's stack, and the new home keeps its own history", async (t) => {
  const [peer, id] = await changed(t);
  const node = await SizedNode.start(t);
  peer.write("large", randomBytes(8 * MIB));
  await assert.rejects(stage(node, { id, peer, stack: "shop", epoch: 2 }), /does not belong/);
  await assert.rejects(stage(node, { peer, to: "cut", cutAfterBytes: MIB, epoch: 2 }));
  assert.equal(await node.volumes.staging.isComplete("r2"), false);
  await restore(node, { peer, to: "preview", epoch: 3 });
  assert.equal(textOf(node, "preview"), "new");

  await node.pull(peer);
  await node.activate(4);
  await peer.retire(4);
  await takeSnapshot(node);
  await assert.rejects(stage(node, { peer, to: "preview", epoch: 5 }), /outdated/);
  await restore(node, { id, peer, epoch: 6 });
  assert.deepEqual([readdirSync(node.data), node.read("file")], [["file"], "old"]);
  assert.equal(await kindsOf(node), "timed replaced");
});

test("the list of sent files stays only if the snapshot is not older", async (t) => {
  const [node, before] = await changed(t);
  const { copies } = node.volumes;
  const files = new Map([["/", { mode: 0o755, uid: 0, gid: 0, content: "directory" }]]);
  await node.volumes.copies.locked(
    NAME,
    async ({ save }) => {
      await new Promise((resolve) => setTimeout(resolve, 20));
      const labels = { ...(await storeList(node.path, files)), [SEED_LABEL]: "seed" };
      await save({ ...copies.find(NAME).record, labels });
    },
    signal,
  );
  const state = async (): Promise<unknown> => [
    node.volumes.get(NAME).labels[SEED_LABEL],
    await sentFiles(copies.find(NAME)),
  ];
  await restore(node, { id: await takeSnapshot(node), epoch: 2 });
  assert.deepEqual(await state(), ["seed", files]);
  await restore(node, { id: before, epoch: 3 });
  assert.deepEqual(await state(), ["mixed", undefined]);
  await restore(node, { trashEntryId: lastEntry(node), epoch: 4 });
  assert.deepEqual(await state(), ["seed", files]);
});
