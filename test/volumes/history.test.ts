// The snapshots that volumes with a size keep by themselves, with real btrfs.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { listHistory } from "../../agent/volume/btrfs/history/entries.ts";
import { HistoryKeeper } from "../../agent/volume/btrfs/history/keeper.ts";
import { snapshotHandler } from "../../agent/volume/btrfs/history/release-job.ts";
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
