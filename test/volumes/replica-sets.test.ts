// The replicas of a group advance together or not at all, whatever fails in between.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { listHistory } from "../../agent/volume/btrfs/history/entries.ts";
import { type Clock, systemClock } from "../../proto/base/clock.ts";
import { RetireWork } from "../../proto/gen/volume-jobs.ts";
import type { TestJobOptions } from "./support/jobs.ts";
import { activate, createHomes, memberOf, movePass, pullRound, receivedText, replicatorOf } from "./support/sets.ts";
import { LINEAGE, MIB, SizedNode, sh, signal } from "./support/sized.ts";

const group = ["db", "uploads"];
const poolOf = async ({ volumes }: SizedNode, name: string) =>
  (await volumes.sized()).pool(volumes.copies.find(name), signal);
const fileOf = (node: SizedNode, name: string, file = "n"): string => join(node.dir, name, "_data", file);
const texts = (node: SizedNode): string[] => group.map((name) => readFileSync(fileOf(node, name), "utf8"));
const kinds = async (node: SizedNode, name: string) =>
  (await (await poolOf(node, name)).snapshots()).map(({ kind }) => kind);

/** The standby has the set "1". */
async function replicated(t: TestContext, clock?: Clock) {
  const [home, standby] = [await SizedNode.start(t), await SizedNode.start(t, clock)];
  await createHomes(home, group);
  const peer = await replicatorOf(home);
  const write = (text: string): void => group.forEach((name) => writeFileSync(fileOf(home, name), text));
  const round = (uploads: Partial<TestJobOptions> = {}) =>
    pullRound(standby, [memberOf("db", { group, peer }), memberOf("uploads", { group, peer, ...uploads })]);
  write("1");
  writeFileSync(fileOf(home, "db", "bulk"), randomBytes(2 * MIB));
  await round();
  return { home, standby, peer, round, write };
}

/** Loses whatever the file systems have not written to their files. */
async function crash(node: SizedNode): Promise<void> {
  sh(`cd ${node.dir}; for name in ${group.join(" ")}; do cp --sparse=always $name/btrfs.img $name/crashed; done`);
  node.powerOff();
  sh(`cd ${node.dir}; for name in ${group.join(" ")}; do mv $name/crashed $name/btrfs.img; done`);
  await node.restart();
}

async function promoted(node: SizedNode): Promise<string[]> {
  for (const name of group) await activate(node, name, { epoch: 2 });
  return texts(node);
}

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  for (const endMs = performance.now() + 45_000; !(await isMet());) {
    assert.ok(performance.now() < endMs, `never true: ${isMet.toString()}`);
    await delay(20);
  }
}

/** A peer that sends its plan, and then holds back the stream until `release` settles. */
function stalling(peer: TestJobOptions["peer"], release: Promise<unknown>): Partial<TestJobOptions> {
  const serve: NonNullable<typeof peer>["serve"] = async (job, pipe, ended) => {
    const write = pipe.write.bind(pipe);
    let count = 0;
    const late = (bytes: Buffer, done: (error?: Error | null) => void) =>
      count++ < 2 ? write(bytes, done) : void release.then(() => write(bytes, done), done);
    await peer?.serve?.(job, Object.assign(pipe, { write: late }), ended);
  };
  return { peer: { run: () => Promise.resolve({}), serve } };
}

/** Leaves the standby with the set's "db", but not its "uploads". */
async function halfRound({ peer, round, standby }: Awaited<ReturnType<typeof replicated>>): Promise<void> {
  const pool = await poolOf(standby, "db");
  const pending = async () => (await pool.snapshots()).filter(({ kind }) => kind === "pending").map(({ uuid }) => uuid);
  const before = await pending();
  const cut = until(async () => (await pending()).some((uuid) => !before.includes(uuid))).then(() => {
    throw new Error("the link was cut");
  });
  cut.catch(() => undefined);
  await assert.rejects(round(stalling(peer, cut)), /the link was cut/);
}

test("a round that ends between two volumes leaves the previous set, and the old home returns incrementally", async (t) => {
  const nodes = await replicated(t);
  const { home, standby } = nodes;
  const before = group.map((name) => standby.volumes.get(name));
  for (const text of ["2", "3"]) {
    nodes.write(text);
    await halfRound(nodes);
  }
  assert.deepEqual(
    group.map((name) => standby.volumes.get(name)),
    before,
  );
  await crash(standby);
  assert.deepEqual(await promoted(standby), ["1", "1"]);
  for (const name of group)
    await home.volumes.copies.retire(name, RetireWork.create({ lineage: LINEAGE, epoch: 2 }), signal);
  const peer = await replicatorOf(standby);
  const back = await pullRound(
    home,
    group.map((name) => memberOf(name, { group, peer, epoch: 2 })),
  );
  assert.ok(Math.max(...back) < MIB);
  assert.deepEqual([await receivedText(home, "db"), await kinds(home, "db")], ["1", ["kept", "received"]]);
});

test("the next round completes a set without sending anything twice, and an idle one sends nothing", async (t) => {
  const nodes = await replicated(t);
  nodes.write("2");
  await halfRound(nodes);
  const [db, uploads = 0] = await nodes.round();
  assert.deepEqual([db, uploads > 0, await nodes.round()], [0, true, [0, 0]]);
  assert.deepEqual(await kinds(nodes.standby, "db"), ["received"]);
  await crash(nodes.standby);
  assert.deepEqual(await promoted(nodes.standby), ["2", "2"]);
});

test("a chosen set is promoted, even after power failures before its last step and between two activations", async (t) => {
  const { round, standby, write } = await replicated(t);
  const pool = await poolOf(standby, "uploads");
  const add = pool.add.bind(pool);
  t.mock.method(pool, "add", (...[dir, info]: Parameters<typeof add>) =>
    info.kind === "received" ? Promise.reject(new Error("crashed")) : add(dir, info),
  );
  write("2");
  await assert.rejects(round(), /crashed/);
  await crash(standby);
  await activate(standby, "db", { epoch: 2 });
  await crash(standby);
  assert.deepEqual(await promoted(standby), ["2", "2"]);
});

test("an activation in the middle of a round keeps the other volume from advancing", async (t) => {
  const { peer, round, standby, write } = await replicated(t);
  write("2");
  const activated = until(async () => (await kinds(standby, "db")).includes("pending")).then(() =>
    activate(standby, "db", { epoch: 2 }),
  );
  await assert.rejects(round(stalling(peer, activated)), /being activated/);
  await activated;
  await assert.rejects(round(), /has not been retired/);
  assert.deepEqual(await promoted(standby), ["1", "1"]);
});

test("a move's passes do not split the set, and its activation takes the final pass", async (t) => {
  const failed = await replicated(t);
  failed.write("2");
  await movePass(failed, "uploads", false);
  await movePass(failed, "db", true);
  assert.deepEqual(await promoted(failed.standby), ["1", "1"]);

  const moved = await replicated(t);
  moved.write("2");
  for (const name of group) await movePass(moved, name, false);
  await moved.round();
  moved.write("3");
  for (const name of group) await movePass(moved, name, true);
  await crash(moved.standby);
  for (const name of group) await activate(moved.standby, name, { epoch: 2, stagedId: name });
  assert.deepEqual(texts(moved.standby), ["3", "3"]);
});

test("the jobs share their rounds, wait for a replica's missing job, and follow a change of the group", async (t) => {
  const { home, peer, standby, write } = await replicated(t);
  const handler = await replicatorOf(standby);
  const start = (name: string, names: readonly string[]) => {
    const stop = new AbortController();
    const { run } = memberOf(name, { group: [...names], peer, intervalMs: 100, signal: stop.signal });
    const ended = assert.rejects(handler.run(run), { name: "AbortError" }).then(run.peerEnded);
    return { run, stop: () => (stop.abort(), ended) };
  };
  const has = async (name: string, text: string) => (await receivedText(standby, name).catch(() => "")) === text;
  write("2");
  const jobs = [start("db", group)];
  try {
    await delay(500);
    assert.equal(await receivedText(standby, "db"), "1");
    jobs.push(start("uploads", group));
    await until(async () => (await has("db", "2")) && has("uploads", "2"));
    await delay(500);
    assert.deepEqual(jobs[0]?.run.reported, [{ error: "", doneBytes: 0, totalBytes: 0 }]);

    await Promise.all(jobs.splice(0).map(({ stop }) => stop()));
    await createHomes(home, ["logs"]);
    writeFileSync(fileOf(home, "logs"), "3");
    write("3");
    jobs.push(start("db", ["db", "logs"]), start("logs", ["db", "logs"]), start("uploads", []));
    for (const name of ["db", "logs", "uploads"]) await until(() => has(name, "3"));
  } finally {
    await Promise.all(jobs.map(({ stop }) => stop()));
  }
});

test("the history of the replicas has each minute's set under one ID, also for an unchanged volume", async (t) => {
  let skippedMs = 0;
  const { home, round, standby } = await replicated(t, { ...systemClock, now: () => Date.now() + skippedMs });
  writeFileSync(fileOf(home, "db"), "2");
  for (const ms of [0, 60_000, 120_000]) {
    skippedMs = ms;
    await round();
  }
  const [db = [], uploads = []] = await Promise.all(
    group.map(async (name) => listHistory(await poolOf(standby, name))),
  );
  const textOf = ({ dir }: { dir: string }): string => readFileSync(join(dir, "data/n"), "utf8");
  assert.deepEqual([db.map(textOf).join(), uploads.map(textOf).join()], ["1,2", "1,1"]);
  assert.deepEqual(
    db.map(({ id }) => id),
    uploads.map(({ id }) => id),
  );
});

test("close rounds share one save of the record, which follows when they stop", async (t) => {
  const { peer, standby } = await replicated(t);
  const before = standby.volumes.get("db");
  const startMs = Date.now();
  await pullRound(
    standby,
    group.map((name) => memberOf(name, { group, peer, intervalMs: 100 })),
  );
  assert.deepEqual(standby.volumes.get("db"), before);
  await until(() => (standby.volumes.get("db").copy?.replicatedAtMs ?? 0) >= startMs);
});

test("the home rejects a set with a volume outside the job's group", async (t) => {
  const { peer, standby } = await replicated(t);
  const members = group.map((name) => memberOf(name, { group: [name, "other"], peer }));
  await assert.rejects(pullRound(standby, members), /outside its group/);
});
