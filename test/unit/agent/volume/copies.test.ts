// Tests the states of a node's copies on real directories: sealing, staging, activating and retiring, with restarts.

import assert from "node:assert/strict";
import { mkdtemp, readFile, readdir, rename, rm, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalVolumes } from "../../../../agent/index.ts";
import { VolumeInventory } from "../../../../agent/volume/inventory.ts";
import { checkSpace } from "../../../../proto/base/disk-space.ts";
import { systemClock as clock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../proto/base/random.ts";
import { ActivateWork, RetireWork } from "../../../../proto/gen/volume-jobs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../../proto/gen/volumes.ts";

const { signal } = new AbortController();
const DATA = { name: "data", driver: "", labels: {}, options: {} };

class TestNode {
  readonly dir: string;
  volumes!: LocalVolumes;

  constructor(dir: string) {
    this.dir = dir;
  }

  async restart(): Promise<void> {
    this.volumes = new LocalVolumes({ dir: this.dir, clock, random, logger });
    await this.volumes.open();
  }

  async create(): Promise<void> {
    await writeFile(join((await this.volumes.create(DATA, signal)).mountpoint, "file"), "old");
  }

  async stage(id: string): Promise<void> {
    await writeFile(join((await this.volumes.staging.staged(id, DATA)).path, "_data/file"), "new");
    await this.volumes.staging.complete(id);
  }

  hold(containerId: string, required: readonly string[] = []): Promise<unknown> {
    const uses = [{ ...DATA, target: "/data", image: undefined }];
    return this.volumes.hold({ containerId, task: `task ${containerId}`, uses, required }, signal);
  }

  seal(epoch: number): Promise<unknown> {
    return this.volumes.copies.seal("data", epoch, signal);
  }

  activate(work: Partial<ActivateWork>): Promise<void> {
    return this.volumes.copies.activate("data", ActivateWork.create({ lineage: "L", ...work }), signal);
  }

  retire(work: Partial<RetireWork>): Promise<void> {
    return this.volumes.copies.retire("data", RetireWork.create({ lineage: "L", ...work }), signal);
  }

  read(): Promise<string> {
    return readFile(join(this.dir, "data/_data/file"), "utf8");
  }

  async disk(): Promise<VolumeDisk | undefined> {
    return (await new VolumeInventory(this.volumes).take(signal)).reports[0]?.disk;
  }

  async prune(): Promise<number> {
    return (await Array.fromAsync(this.volumes.prune(() => true, signal))).length;
  }
}

async function open(t: TestContext): Promise<TestNode> {
  const node = new TestNode(await mkdtemp(join(tmpdir(), "tsswarm-copies-")));
  t.after(() => rm(node.dir, { recursive: true, force: true, maxRetries: 5 }));
  await node.restart();
  return node;
}

test("a seal fails while a container runs, lasts through a restart, and only a later activation lifts it", async (t) => {
  const node = await open(t);
  await node.create();
  assert.equal(await node.disk(), undefined);
  await node.hold("c1");
  await assert.rejects(node.seal(0), /in use by task c1/);
  await node.volumes.release("c1", signal);
  await node.seal(0);
  await node.restart();
  assert.equal((await node.disk())?.state, VolumeDisk_State.SEALED);
  await assert.rejects(node.hold("c2"), /is being moved to another node/);
  for (const id of ["c1", "c2"]) await node.volumes.forget(id, signal);
  assert.equal(await node.prune(), 0);

  await node.activate({ epoch: 5 });
  await assert.rejects(node.seal(0), /has epoch 5, not 0/);
  await assert.rejects(node.activate({ epoch: 4 }), /already knows epoch 5/);
  await node.seal(5);
  await node.activate({ epoch: 5 });
  await assert.rejects(node.hold("c3"), /is being moved/, "a repeated job does not lift a later seal");
});

test("of a seal and a container that start together, at most one succeeds", async (t) => {
  for (const sealsFirst of [true, false]) {
    const node = await open(t);
    await node.create();
    const results = await Promise.allSettled(
      sealsFirst ? [node.seal(0), node.hold("c")] : [node.hold("c"), node.seal(0)],
    );
    assert.ok(results.some(({ status }) => status === "rejected"));
  }
});

test("only a complete staged copy is installed, and activation never creates a volume", async (t) => {
  const node = await open(t);
  await assert.rejects(node.activate({ epoch: 5 }), /is missing from this node/);
  await assert.rejects(node.activate({ epoch: 5, stagedId: "s1" }), /missing or incomplete/);
  await node.stage("s1");
  await node.volumes.staging.staged("s1", DATA);
  await assert.rejects(node.activate({ epoch: 5, stagedId: "s1" }), /missing or incomplete/);
  assert.deepEqual(node.volumes.list(), []);
  await node.volumes.staging.complete("s1");
  await node.stage("s2");
  await node.restart();
  await node.volumes.staging.keepOnly(new Set(["s1"]), signal);
  for (let round = 0; round < 2; round++) await node.activate({ epoch: 5, stagedId: "s1" });
  assert.deepEqual([await node.read(), await readdir(join(node.dir, ".staged"))], ["new", []]);
  assert.deepEqual(await node.disk(), VolumeDisk.create({ lineage: "L", epoch: 5 }));
  await assert.rejects(node.volumes.staging.staged("../x", DATA), /invalid staged copy ID/);
  const options = { type: "none", o: "bind", device: node.dir };
  await assert.rejects(node.volumes.staging.staged("s3", { ...DATA, options }), /mount other storage/);
});

test("data is overwritten only on request, and never under a container or a backup", async (t) => {
  const node = await open(t);
  await node.create();
  await node.stage("s1");
  const work = { epoch: 5, stagedId: "s1", overwrite: true };
  await assert.rejects(node.activate({ ...work, overwrite: false }), /data of its own/);
  await node.hold("c1");
  await assert.rejects(node.activate(work), /in use by task c1/);
  await node.volumes.forget("c1", signal);
  const whilePinned = async (): Promise<void> => {
    await assert.rejects(node.activate(work), /in use by a backup/);
    await assert.rejects(node.volumes.remove("data", signal), /in use by a backup/);
    assert.equal(await node.prune(), 0);
  };
  await node.volumes.copies.pinned({ name: "data", reason: "a backup" }, whilePinned, signal);
  assert.equal(await node.read(), "old");
  await node.activate(work);
  assert.equal(await node.read(), "new");
});

test("a crash between the renames of an installation leaves the old or the new volume", async (t) => {
  const node = await open(t);
  await node.create();
  await node.stage("s1");
  const work = { epoch: 5, stagedId: "s1", overwrite: true };
  await rename(join(node.dir, "data"), join(node.dir, ".staged/s1.old"));
  await node.restart();
  assert.equal(await node.read(), "old");
  await node.activate(work);

  await node.stage("s2");
  await rename(join(node.dir, ".staged/s2"), join(node.dir, ".staged/s1.old"));
  await node.restart();
  await node.activate(work);
  assert.deepEqual([(await node.disk())?.epoch, await readdir(join(node.dir, ".staged"))], [5, []]);
});

test("a copy that a move retired can be replaced or pruned, without giving up a home", async (t) => {
  const node = await open(t);
  await node.create();
  await node.hold("c1");
  await node.volumes.release("c1", signal);
  await node.seal(0);
  await node.retire({ epoch: 5 });
  await assert.rejects(node.hold("c2"), /is outdated on this node/);
  await node.volumes.forget("c2", signal);
  await assert.rejects(node.activate({ epoch: 4 }), /already knows epoch 5/);
  await node.volumes.copies.checkReplaceable("data", { lineage: "L", overwrite: false });
  for (const lineage of ["", "other"])
    await assert.rejects(
      node.volumes.copies.checkReplaceable("data", { lineage, overwrite: false }),
      /data of its own/,
    );
  assert.equal(await node.prune(), 1);
  assert.deepEqual(node.volumes.removals(), []);
  await assert.rejects(node.hold("c3", ["data"]), /is missing from this node/);
});

test("a copy that was retired while active, or by a failover, has diverged and is kept", async (t) => {
  for (const isSealed of [false, true]) {
    const node = await open(t);
    await node.create();
    await node.activate({ epoch: 5 });
    await node.retire({ epoch: 5 });
    await assert.rejects(node.retire({ epoch: 6, lineage: "other" }), /unrelated/);
    if (isSealed) await node.seal(5);
    await node.retire({ epoch: 6, diverged: isSealed });
    await node.retire({ epoch: 7 });
    await node.restart();
    assert.deepEqual(
      await node.disk(),
      VolumeDisk.create({ state: VolumeDisk_State.RETIRED, lineage: "L", epoch: 5, diverged: true }),
    );
    assert.equal(await node.prune(), 0);
    await node.stage("s1");
    await assert.rejects(node.activate({ epoch: 8, stagedId: "s1" }), /data of its own/);
  }
});

test("the copy of an undone move can be replaced, unless it was mounted or changed", async (t) => {
  for (const history of ["undone", "mounted", "given up", "written", "deleted"]) {
    const node = await open(t);
    await node.stage("s1");
    // File times advance only with the kernel's tick.
    await sleep(20);
    await node.activate({ epoch: 5, stagedId: "s1" });
    const file = join(node.volumes.dirOf("data"), "file");
    if (history === "written") await writeFile(file, "own").then(() => utimes(file, 0, 0));
    if (history === "deleted") await rm(file);
    if (history === "mounted") await node.hold("c1").then(() => node.volumes.forget("c1", signal));
    await node.restart();
    await node.retire({ epoch: 6, diverged: history === "given up" });
    await node.stage("s2");
    const replaced = node.activate({ epoch: 7, stagedId: "s2" });
    await (history === "undone" ? replaced : assert.rejects(replaced, /data of its own/));
  }
});

test("installing a copy drops the unreported removal of its predecessor", async (t) => {
  const node = await open(t);
  await node.create();
  await node.volumes.remove("data", signal);
  await node.stage("s1");
  await node.activate({ epoch: 5, stagedId: "s1" });
  await node.restart();
  assert.deepEqual(node.volumes.removals(), []);
});

test("a copy must leave the disk less than nearly full", () => {
  const disk = { blocks: 1_000, bfree: 300, bavail: 300, bsize: 1_000 };
  checkSpace(disk, { needBytes: 190_000, what: "volume data" });
  assert.throws(
    () => checkSpace(disk, { needBytes: 200_000, what: "volume data" }),
    /needs 210kB, and only 200kB is left/,
  );
});
