// What must survive on a node with sized volumes: kept snapshots, a killed daemon's copies, and free space on the disk.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { listVolumeSnapshots, removeVolumeSnapshot } from "../../agent/volume/btrfs/listing.ts";
import { type Clock, systemClock } from "../../proto/base/clock.ts";
import { MIB, NAME, SizedNode, sh, signal } from "./support/sized.ts";

const STEPS_MAX = 60;
/** The sweeper of this process must not delete the snapshots that another process sends. */
const slowClock: Clock = { ...systemClock, sleep: (ms, until) => systemClock.sleep(ms * 100, until) };

async function replicated(t: TestContext): Promise<readonly [home: SizedNode, replica: SizedNode]> {
  const [home, replica] = [await SizedNode.home(t, slowClock), await SizedNode.start(t, slowClock)];
  home.write("file", "one");
  await replica.pull(home);
  return [home, replica];
}

/** Returns false if the action ended before that step. */
function killAt(action: "promote" | "pull", step: number, nodes: readonly SizedNode[]): boolean {
  assert.ok(step < STEPS_MAX);
  const args = [join(import.meta.dirname, "support/killed-node.ts"), action, String(step), ...nodes.map((n) => n.dir)];
  const child = spawnSync(process.execPath, args, { encoding: "utf8", timeout: 60_000 });
  assert.ok(child.status === 0 || child.signal === "SIGKILL", child.stderr);
  return child.status !== 0;
}

/** The directory with the newest data, as the guide describes it. */
async function newestOf(node: SizedNode): Promise<string> {
  const live = join(node.path, "pool/live/data");
  if (existsSync(live)) return live;
  return (await listVolumeSnapshots(await node.volumes.sized(), NAME, signal)).at(-1)?.path ?? "";
}

const newestText = async (node: SizedNode): Promise<string> => readFileSync(join(await newestOf(node), "file"), "utf8");
const prune = async (node: SizedNode): Promise<number> =>
  (await Array.fromAsync(node.volumes.prune(() => true, signal))).length;

/** A node whose disk has 1000 MiB. */
async function smallNode(t: TestContext): Promise<SizedNode> {
  const outer = await SizedNode.start(t);
  const dir = join(outer.dir, ".disk");
  mkdirSync(dir);
  sh(`truncate -s 1000M ${dir}.img; mkfs.ext4 -q -m 0 ${dir}.img; mount -o loop ${dir}.img ${dir}`);
  const node = new SizedNode(systemClock, dir);
  t.after(() => node.powerOff());
  await node.restart();
  return node;
}

const usedPercent = ({ dir }: SizedNode): number => Number(/\d+/.exec(sh(`df --output=pcent ${dir}`))?.[0]);

test("neither a prune nor another copy takes a volume with a kept snapshot, whatever its state", async (t) => {
  const node = await SizedNode.home(t);
  const isKept = async (): Promise<void> => {
    assert.equal(await prune(node), 0);
    await assert.rejects(node.activate(9, "restore"), /kept snapshot/);
  };
  await node.volumes.staging.staged("restore", { name: NAME, labels: {}, options: {} });
  await node.volumes.staging.complete("restore");
  node.write("file", "diverged");
  await node.retire(2);
  await node.activate(3);
  rmSync(join(node.data, "file"));
  await isKept();
  await node.volumes.copies.seal(NAME, 3, signal);
  await node.retire(4);
  await isKept();
  const sized = await node.volumes.sized();
  const [kept] = await listVolumeSnapshots(sized, NAME, signal);
  await removeVolumeSnapshot(sized, { name: NAME, id: kept?.id ?? "" }, signal);
  assert.equal(await prune(node), 1);
});

test("a retirement keeps its snapshot even if the leader removes the job as soon as the new state is reported", async (t) => {
  const [home] = await replicated(t);
  const job = new AbortController();
  t.mock.method(home.volumes.changed, "raise", () => job.abort(new Error("removed")));
  const work = { lineage: home.volumes.copies.find(NAME).record.copy?.lineage ?? "", epoch: 2, diverged: true };
  await assert.rejects(home.volumes.copies.retire(NAME, work, job.signal), /removed/);
  const snapshots = await listVolumeSnapshots(await home.volumes.sized(), NAME, signal);
  assert.equal(snapshots.at(-1)?.kind, "kept");
});

test("a move onto a replica does not activate a volume that has taken the replica's place", async (t) => {
  const [home, target] = await replicated(t);
  await target.copy(home, { final: true });
  await target.volumes.remove(NAME, signal);
  await target.volumes.create({ name: NAME, driver: "", labels: {}, options: {} }, signal);
  await assert.rejects(target.activate(2, "move"), /was removed/);
});

test("a crash does not leave a replica with older data that a later activation would prefer", async (t) => {
  const [first, second] = await replicated(t);
  await first.volumes.copies.seal(NAME, 1, signal);
  await second.activate(2);
  await first.retire(2);
  second.write("file", "two");
  const pool = await (await first.volumes.sized()).pool(first.volumes.copies.find(NAME), signal);
  t.mock.method(pool, "delete", () => Promise.reject(new Error("crashed")));
  await assert.rejects(first.pull(second, { epoch: 2 }), /crashed/);
  await first.restart();
  await first.retire(3);
  await first.activate(4);
  assert.equal(first.read("file"), "two");
});

test("a daemon that is killed at any step of a receive keeps a complete replica", async (t) => {
  const [home, replica] = await replicated(t);
  let step = 0;
  for (let isKilled = true; isKilled; step++) {
    const [before, reported] = [await newestText(replica), (await replica.disk())?.replicatedAtMs];
    home.write("bulk", randomBytes(MIB));
    home.write("file", `step ${step}`);
    isKilled = killAt("pull", step, [replica, home]);
    await replica.restart();
    assert.deepEqual(readdirSync(join(replica.path, "pool/tmp")), []);
    const isOld = (await newestText(replica)) === before;
    if (isOld) assert.deepEqual([isKilled, (await replica.disk())?.replicatedAtMs], [true, reported]);
    else assert.equal(sh(`diff -r ${home.data} ${await newestOf(replica)}`), "");
  }
  assert.ok(step > 5);
  await replica.activate(2);
  assert.equal(sh(`diff -r ${home.data} ${replica.data}`), "");
});

test("a daemon that is killed at any step of a promotion has a replica or the whole volume", async (t) => {
  const [home, replica] = await replicated(t);
  let step = 0;
  for (; replica.volumes.get(NAME).copy?.state === "replica"; step++) {
    await assert.rejects(replica.hold(), /only a replica/);
    await replica.volumes.forget("c1", signal);
    assert.equal(await newestText(replica), "one");
    killAt("promote", step, [replica, home]);
    await replica.restart();
  }
  assert.ok(step > 3);
  await replica.hold();
  replica.write("more", "new");
  await replica.activate(2);
  assert.deepEqual([replica.read("file"), replica.read("more")], ["one", "new"]);
});

test("a copy in any state can be read after a reboot, and a replica outlives its home", async (t) => {
  const [home, replica] = await replicated(t);
  const afterReboot = async (node: SizedNode): Promise<string> => {
    node.powerOff();
    await node.restart();
    return newestText(node);
  };
  home.write("file", "two");
  await home.volumes.copies.seal(NAME, 1, signal);
  assert.equal(await afterReboot(home), "two");
  await home.retire(2);
  assert.equal(await afterReboot(home), "two");
  await home.activate(3);
  await home.retire(4);
  assert.equal(await afterReboot(home), "two");
  await home.volumes.remove(NAME, signal);
  await assert.rejects(replica.pull(home), /no such volume/);
  assert.equal(await afterReboot(replica), "one");
  await replica.activate(5);
  assert.equal(replica.read("file"), "one");
});

test("volumes that are created at the same time leave the disk less than nearly full", async (t) => {
  const node = await smallNode(t);
  const create = (name: string): Promise<unknown> =>
    node.volumes.create({ name, driver: "", labels: {}, options: { size: "300M" } }, signal);
  const results = await Promise.allSettled(["aa", "bb", "cc", "dd"].map(create));
  const errors = results.flatMap((result) => (result.status === "rejected" ? [String(result.reason)] : []));
  assert.deepEqual([errors.length, usedPercent(node) <= 90], [2, true]);
  for (const error of errors) assert.match(error, /not enough disk space for volume/);
});

test("a full volume takes no reserve that would leave the disk nearly full", async (t) => {
  const node = await smallNode(t);
  await node.volumes.create({ name: NAME, driver: "", labels: {}, options: { size: "128M" } }, signal);
  sh(`fallocate --length 680M ${node.dir}/.filler`);
  const pool = await (await node.volumes.sized()).pool(node.volumes.copies.find(NAME), signal);
  const full = Object.assign(new Error("full"), { code: "ENOSPC" });
  await assert.rejects(
    pool.withReserve(() => Promise.reject(full), signal),
    full,
  );
  await assert.rejects(node.resize(129 * MIB), /not enough disk space for volume data/);
  assert.equal(statSync(node.image).size, 128 * MIB);
});

test("a replica that has borrowed room still gets a reserve for metadata", async (t) => {
  const node = await SizedNode.home(t);
  const pool = await (await node.volumes.sized()).pool(node.volumes.copies.find(NAME), signal);
  await pool.grow(300 * MIB, signal);
  const full = Object.assign(new Error("full"), { code: "ENOSPC" });
  for (let round = 0; round < 6; round++)
    await assert.rejects(
      pool.withReserve(() => Promise.reject(full), signal),
      full,
    );
  assert.equal(statSync(node.image).size, (300 + 128) * MIB);
});
