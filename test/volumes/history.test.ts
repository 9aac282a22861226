// The snapshots that volumes with a size keep by themselves, with real btrfs.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { listHistory } from "../../agent/volume/btrfs/history/entries.ts";
import { HistoryKeeper } from "../../agent/volume/btrfs/history/keeper.ts";
import { takeSnapshots } from "../../agent/volume/btrfs/history/take.ts";
import { takeTimedSnapshots } from "../../agent/volume/btrfs/history/timed.ts";
import { snapshotHandler } from "../../agent/volume/btrfs/history/release-job.ts";
import { snapshotSubvolume } from "../../agent/volume/btrfs/subvolumes.ts";
import { RetireWork } from "../../proto/gen/volume-jobs.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { systemRandom as random } from "../../proto/base/random.ts";
import { testJobRun } from "./support/jobs.ts";
import { NAME, SizedNode, sh, signal } from "./support/sized.ts";

const MINUTE = 60_000;

function skippingClock() {
  let aheadMs = 0;
  return {
    ...systemClock,
    now: () => systemClock.now() + aheadMs,
    monotonicMs: () => systemClock.monotonicMs() + aheadMs,
    skip: (ms: number) => (aheadMs += ms),
  };
}

async function keeperOf(t: TestContext, node: SizedNode, clock: ReturnType<typeof skippingClock>) {
  const stop = new AbortController();
  const warnings: unknown[] = [];
  const logger = { ...silentLogger, warn: (_message: string, fields: unknown) => warnings.push(fields) };
  const { volumes } = node;
  const deps = { volumes, sized: await volumes.sized(), containers: () => [], clock, random, logger };
  const keeper = new HistoryKeeper(deps);
  t.after(() => stop.abort());
  const minute = async () => {
    clock.skip(MINUTE);
    await keeper.tick(stop.signal);
    assert.deepEqual(warnings, []);
  };
  return { deps, minute, run: () => void keeper.run(stop.signal).catch(() => undefined) };
}

const historyOf = (node: SizedNode, name = NAME) => listHistory({ root: join(node.dir, name, "pool") });
const contentsOf = async (node: SizedNode) =>
  (await historyOf(node)).map(({ dir }) => readFileSync(join(dir, "data/file"), "utf8"));

test("each minute with a change gets a snapshot, also after a restart, and old ones expire", async (t) => {
  const clock = skippingClock();
  const node = await SizedNode.home(t, clock);
  let { minute } = await keeperOf(t, node, clock);
  for (const content of ["one", "two"]) {
    node.write("file", content);
    await minute();
    await minute();
  }
  await node.restart();
  ({ minute } = await keeperOf(t, node, clock));
  await minute();
  assert.deepEqual(await contentsOf(node), ["one", "two"]);
  node.write("file", "three");
  await minute();
  clock.skip(26 * 60 * MINUTE);
  await minute();
  assert.deepEqual(await contentsOf(node), ["two", "three"]);
  await minute();
  await minute();
  assert.deepEqual(await contentsOf(node), ["three"]);
});

test("a replica keeps the history through a failover, and an idle pair comes to rest", async (t) => {
  const clock = skippingClock();
  const [home, replica] = [await SizedNode.home(t, clock), await SizedNode.start(t, clock)];
  const { minute } = await keeperOf(t, home, clock);
  for (const content of ["one", "two", "three"]) {
    home.write("file", content);
    await minute();
    await replica.pull(home);
  }
  const sent = [];
  for (let round = 0; round < 4; round++) {
    await minute();
    sent.push(await replica.pull(home));
  }
  assert.deepEqual(sent, [0, 0, 0, 0]);
  // A kernel that counts a snapshot as a change adds the last one twice.
  assert.match((await contentsOf(home)).join(), /^one,two,three(,three)?$/);
  await replica.activate(2);
  await (await keeperOf(t, replica, clock)).minute();
  assert.deepEqual(await contentsOf(replica), ["one", "two", "three"]);
});

test("a replica never dates a snapshot before a write that it has", async (t) => {
  const clock = skippingClock();
  const [home, replica] = [await SizedNode.home(t, clock), await SizedNode.start(t, clock)];
  // As if the home answered the request a minute late.
  clock.skip(-MINUTE);
  const writtenAtMs = Date.now();
  for (const content of ["one", "two"]) {
    home.write("file", content);
    await replica.pull(home);
  }
  assert.deepEqual(await contentsOf(replica), ["one"]);
  assert.ok((await historyOf(replica))[0].createdAtMs >= writtenAtMs);
});

test("a home that returns after a failover offers no snapshot of the time since", async (t) => {
  const clock = skippingClock();
  const node = await SizedNode.home(t, clock);
  const { minute } = await keeperOf(t, node, clock);
  node.write("file", "before");
  await minute();
  const epoch = Math.floor(clock.now() / 1_000) + 30;
  node.write("file", "stale");
  await minute();
  const lineage = (await node.disk())?.lineage;
  await node.volumes.copies.retire(NAME, RetireWork.create({ epoch, lineage, diverged: true }), signal);
  assert.deepEqual(await contentsOf(node), ["before"]);
  assert.equal(Object.keys((await node.disk())?.kept?.ids ?? {}).length, 1);
});

test("restored data gets a snapshot, even if the replaced data got one during the restore", async (t) => {
  const clock = skippingClock();
  const node = await SizedNode.home(t, clock);
  const { deps, minute } = await keeperOf(t, node, clock);
  const volume = node.volumes.copies.find(NAME);
  const pool = await deps.sized.pool(volume, signal);
  node.write("file", "restored");
  const next = join(pool.root, "next", String((await node.disk())?.epoch));
  mkdirSync(next, { recursive: true });
  await snapshotSubvolume({ from: pool.live, to: next, isReadOnly: false }, signal);
  node.write("file", "replaced");
  await minute();
  await deps.sized.open(volume, signal);
  await minute();
  assert.deepEqual(await contentsOf(node), ["replaced", "restored"]);
});

test("volumes that are written together end with one snapshot, even if neither has changed", async (t) => {
  const clock = skippingClock();
  const node = await SizedNode.home(t, clock);
  await node.volumes.create({ name: "log", driver: "", labels: {}, options: { size: "128M" } }, signal);
  const { deps } = await keeperOf(t, node, clock);
  const homes = new Map();
  for (const [index, name] of [NAME, "log"].entries()) {
    homes.set(name, await deps.sized.pool(node.volumes.copies.find(name), signal));
    const own = new Map([[name, homes.get(name)]]);
    await takeSnapshots(deps, { homes: own, id: `00000000000${index}`, kind: "timed" }, signal);
  }
  for (let round = 0; round < 2; round++) await takeTimedSnapshots(deps, homes, signal);
  const [data, log] = [await historyOf(node), await historyOf(node, "log")];
  assert.deepEqual([data.length, log.length, data[1].id], [2, 2, log[1].id]);
});

test("snapshots give way to a writer that rewrites half of the volume again and again", async (t) => {
  const clock = skippingClock();
  const node = await SizedNode.start(t, clock);
  await node.volumes.create({ name: NAME, driver: "", labels: {}, options: { size: "512M" } }, signal);
  const { minute, run } = await keeperOf(t, node, clock);
  // A megabyte at a time, which is some tens of megabytes a second.
  const rewrite = `for at in $(seq 0 219); do dd if=/dev/urandom of=big bs=1M count=1 seek=$at conv=notrunc status=none; sleep 0.02; done`;
  run();
  for (let round = 0; round < 4; round++) {
    await promisify(execFile)("sh", ["-ec", `${rewrite}; sync big`], { cwd: node.data });
    await minute();
    if (round === 0) assert.ok((await historyOf(node)).length > 0);
  }
  assert.equal((await node.disk())?.nearlyFull, undefined);
  assert.throws(() => sh(`btrfs qgroup show ${node.data}`), /quotas not enabled/);
});

test("a release's job snapshots each home once, even one without timed snapshots", async (t) => {
  const clock = skippingClock();
  const node = await SizedNode.home(t, clock);
  const create = (name: string, options: Record<string, string>) =>
    node.volumes.create({ name, driver: "", labels: {}, options }, signal);
  await create("quiet", { size: "128M", snapshots: "false" });
  await create("plain", {});
  await assert.rejects(
    create("typo", { size: "128M", snapshots: "no" }),
    /option snapshots "no": it must be true or false/,
  );
  const { deps, minute } = await keeperOf(t, node, clock);
  const take = (id: string) => {
    const work = { $case: "snapshot", value: { id, volumes: [NAME, "quiet", "plain", "absent"] } } as const;
    return snapshotHandler(deps).run(testJobRun({ volume: NAME, work }));
  };
  node.write("file", "before");
  await take("0123456789ab");
  node.write("file", "after");
  await take("0123456789ab");
  await minute();
  assert.deepEqual(await contentsOf(node), ["before", "after"]);
  assert.deepEqual(
    (await historyOf(node, "quiet")).map(({ id, kind }) => `${kind} ${id}`),
    ["release 0123456789ab"],
  );
  await assert.rejects(take("../live"), /invalid snapshot ID/);
});

test("no snapshot is kept while the node may return to a release that would never delete it", async (t) => {
  const clock = skippingClock();
  const [home, replica] = [await SizedNode.home(t, clock), await SizedNode.start(t, clock)];
  let isFinished = false;
  for (const node of [home, replica])
    Object.assign((await node.volumes.sized()).deps, { keepsHistory: () => isFinished });
  const { minute } = await keeperOf(t, home, clock);
  for (const content of ["one", "two"]) {
    home.write("file", content);
    await minute();
    await replica.pull(home);
  }
  assert.deepEqual([await contentsOf(home), await contentsOf(replica)], [[], []]);
  isFinished = true;
  await minute();
  assert.deepEqual(await contentsOf(home), ["two"]);
});
