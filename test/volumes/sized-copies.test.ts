// Replicas, moves and failovers of volumes with a size, between nodes in one process.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, readdirSync, rmSync, statSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { replicateHandler } from "../../agent/volume/btrfs/jobs.ts";
import { LeaseGrantor } from "../../agent/volume/lease/grantor.ts";
import { sentFiles, storeList } from "../../agent/volume/sent/lists.ts";
import { spaceOf } from "../../agent/volume/btrfs/image.ts";
import type { JobHandler } from "../../agent/volume/types.ts";
import { type Clock, systemClock } from "../../proto/base/clock.ts";
import { VolumeDisk_State } from "../../proto/gen/volumes.ts";
import { testJobRun } from "./support/jobs.ts";
import { LINEAGE, MIB, NAME, SizedNode, sh, signal } from "./support/sized.ts";

/** Sleeps are a hundred times shorter, and monotonic time moves only by `skip`. */
function quickClock(): Clock & { skip: (ms: number) => void } {
  let nowMs = 0;
  const sleep: Clock["sleep"] = (ms, until) => systemClock.sleep(ms / 100, until);
  return { ...systemClock, sleep, monotonicMs: () => nowMs, skip: (ms) => (nowMs += ms) };
}

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  for (const endMs = performance.now() + 45_000; !(await isMet());) {
    assert.ok(performance.now() < endMs, `never true: ${isMet.toString()}`);
    await delay(50);
  }
}

/** The home has a file that makes a full transfer larger than 2 MiB. */
async function pair(t: TestContext, clock?: Clock): Promise<readonly [home: SizedNode, other: SizedNode]> {
  const home = await SizedNode.home(t, clock);
  home.write("bulk", randomBytes(2 * MIB));
  home.write("file", "one");
  return [home, await SizedNode.start(t, clock)];
}

const kinds = async (node: SizedNode): Promise<string[]> => (await node.snapshots()).map(({ kind }) => kind);

test("a replica gets everything once, then changes, and nothing while the volume is idle", async (t) => {
  const [home, replica] = await pair(t);
  assert.ok((await replica.pull(home)) > 2 * MIB);
  home.write("file", "two");
  const changed = await replica.pull(home);
  assert.ok(changed > 0 && changed < MIB);
  home.read("bulk");
  const beforeMs = Date.now();
  assert.equal(await replica.pull(home), 0);
  const disk = await replica.disk();
  assert.deepEqual([disk?.state, disk?.epoch, disk?.lineage], [VolumeDisk_State.REPLICA, 1, LINEAGE]);
  assert.ok((disk?.replicatedAtMs ?? 0) >= beforeMs);
  assert.deepEqual([await kinds(replica), replica.volumes.get(NAME).labels], [["received"], { app: "db" }]);
  await assert.rejects(replica.hold(), /only a replica/);
});

test("a replica and a moved copy get the list of a directory's files, and keep only the current one", async (t) => {
  const [home, replica] = await pair(t);
  const send = async (count: number) => {
    const entry = () => ({ mode: 0o644, uid: 0, gid: 0, content: randomBytes(32).toString("base64url") });
    const files = new Map(Array.from({ length: count }, (_, index) => [`/${index}`, entry()]));
    const labels = await storeList(home.path, files);
    await home.volumes.copies.locked(NAME, ({ save }) => save({ ...home.volumes.get(NAME), labels }), signal);
    return files;
  };
  await send(1);
  await replica.pull(home);
  // It is larger than any other message, and arrives although the data has not changed.
  const large = await send(60_000);
  assert.equal(await replica.pull(home), 0);
  await replica.activate(2);
  assert.deepEqual(await sentFiles(replica.volumes.copies.find(NAME)), large);
  assert.equal(readdirSync(replica.path).filter((name) => name.startsWith("image-files")).length, 1);
  const [small, target] = [await send(2), await SizedNode.start(t)];
  await target.copy(home, { final: true });
  await target.activate(2, "move");
  assert.deepEqual(await sentFiles(target.volumes.copies.find(NAME)), small);
});

test("a reported replica, a promotion and a kept snapshot survive a power failure", async (t) => {
  const [home, replica] = await pair(t);
  await replica.pull(home);
  await replica.crash();
  await replica.activate(2);
  await replica.crash();
  assert.equal(sh(`diff -r ${home.data} ${replica.data}`), "");
  home.write("file", "diverged");
  await home.retire(2);
  await home.crash();
  assert.equal(readFileSync(join((await home.snapshots()).at(-1)?.dir ?? "", "data", "file"), "utf8"), "diverged");
});

test("a write through an already dirty memory mapping is replicated", async (t) => {
  const [home, replica] = await pair(t);
  const script = `open(F, "+<", "${home.data}/file"); $| = 1; $at = syscall($ARGV[0], 0, 3, 3, 1, fileno(F), 0);
    while (syscall($ARGV[1], 0, $at, 3) > 0) { print "ok" }`;
  const calls = process.arch === "x64" ? ["9", "0"] : ["222", "63"];
  const writer = spawn("perl", ["-e", script, ...calls]);
  try {
    for (const text of ["aaa", "bbb", "ccc"]) {
      writer.stdin.write(text);
      await once(writer.stdout, "data");
      assert.ok((await replica.pull(home)) > 0);
    }
  } finally {
    await new Promise((exited) => writer.once("exit", exited).stdin.end());
  }
  await replica.activate(2);
  assert.equal(replica.read("file"), "ccc");
});

test("a broken stream never counts as a copy", async (t) => {
  const [home, replica] = await pair(t);
  await assert.rejects(replica.pull(home, { cutAfterBytes: MIB }), /the link was cut/);
  assert.deepEqual([(await replica.disk())?.replicatedAtMs, await kinds(replica)], [0, []]);
  await assert.rejects(replica.activate(2), /no complete copy/);
  await replica.pull(home);
  const before = await replica.disk();
  home.write("file", "two");
  home.write("more", randomBytes(2 * MIB));
  await assert.rejects(replica.pull(home, { cutAfterBytes: MIB }), /the link was cut/);
  assert.deepEqual([await replica.disk(), readdirSync(join(replica.path, "pool", "tmp"))], [before, []]);
  await replica.activate(2);
  assert.deepEqual([replica.read("file"), readdirSync(replica.data).sort()], ["one", ["bulk", "file"]]);
});

test("a source's wrong options, short stream or other snapshot are rejected", async (t) => {
  const [home, replica] = await pair(t);
  sh(
    `btrfs subvolume snapshot -r ${home.data} ${home.path}/pool/data; btrfs send -f ${home.dir}/.stream ${home.path}/pool/data`,
  );
  const stream = readFileSync(join(home.dir, ".stream"));
  const uuid = /UUID:\s+(\S+)/.exec(sh(`btrfs subvolume show ${home.path}/pool/data`))?.[1];
  const pull = (hello: object, plan: object, bytes: Buffer): Promise<number> => {
    const lines = [
      { labels: {}, options: { size: "128M" }, lineage: LINEAGE, usedBytes: 0, ...hello },
      { uuid, ...plan },
    ];
    const serve: JobHandler["serve"] = (_job, pipe) =>
      Promise.try(
        () => void pipe.write(Buffer.concat([...lines.map((l) => Buffer.from(`${JSON.stringify(l)}\n`)), bytes])),
      );
    return replica.pull(home, { peer: { run: () => Promise.resolve({}), serve } });
  };
  await assert.rejects(pull({ options: { type: "none", device: home.dir, o: "bind" } }, {}, stream), /malformed/);
  await assert.rejects(pull({ labels: { a: 1 } }, {}, stream), /malformed/);
  await assert.rejects(pull({ lineage: "other" }, {}, stream), /another volume/);
  assert.deepEqual(replica.volumes.list(), []);
  await assert.rejects(pull({}, {}, stream.subarray(0, MIB)), /btrfs receive failed|complete snapshot/);
  await assert.rejects(pull({}, { uuid: crypto.randomUUID() }, stream), /complete snapshot/);
  assert.deepEqual(await kinds(replica), []);
  await pull({}, {}, stream);
  assert.deepEqual(await kinds(replica), ["received"]);
});

test("only the named copy is served, and an unrelated volume is never overwritten", async (t) => {
  const [home, other] = await pair(t);
  await assert.rejects(other.pull(home, { epoch: 2 }), /has epoch 1, not 2/);
  await assert.rejects(other.pull(home, { lineage: "other" }), /unrelated to the requested one/);
  await other.volumes.create({ name: NAME, driver: "", labels: {}, options: { size: "128M" } }, signal);
  other.write("file", "mine");
  await assert.rejects(other.pull(home), /unrelated volume of that name/);
  await assert.rejects(other.copy(home), /data of its own/);
  assert.equal(other.read("file"), "mine");
  await home.retire(2);
  await assert.rejects(other.pull(home), /is outdated on this node/);
});

test("after a failover, the old home keeps its diverged data and becomes a replica incrementally", async (t) => {
  const [old, next] = await pair(t);
  await next.pull(old);
  await old.hold();
  old.write("file", "diverged");
  await next.activate(2);
  next.write("file", "current");
  await old.retire(2);
  await assert.rejects(old.hold("c2"), /outdated/);
  await old.volumes.forget("c2", signal);
  await assert.rejects(old.pull(next, { epoch: 2 }), /in use by c1/);
  await old.volumes.release("c1", signal);
  assert.deepEqual([await kinds(old), readdirSync(old.data)], [["sent", "kept"], []]);
  assert.ok((await old.pull(next, { epoch: 2 })) < MIB);
  assert.deepEqual(await kinds(old), ["kept", "received"]);
  const kept = join((await old.snapshots())[0]?.dir ?? "", "data", "file");
  assert.throws(() => unlinkSync(kept), { code: "EROFS" });
  await old.activate(3);
  assert.deepEqual([old.read("file"), readFileSync(kept, "utf8")], ["current", "diverged"]);
});

test("a retired copy that an operator chooses has its own data", async (t) => {
  const [old] = await pair(t);
  await old.retire(2);
  await old.activate(3);
  old.write("more", "writable");
  assert.deepEqual([old.read("file"), await kinds(old)], ["one", ["kept"]]);
});

test("a promotion that was interrupted is repeated with the newest snapshot", async (t) => {
  const [home, replica] = await pair(t);
  await replica.pull(home);
  await (await replica.volumes.sized()).activate(replica.volumes.copies.find(NAME), signal);
  await replica.restart();
  home.write("file", "two");
  await replica.pull(home);
  await replica.activate(2);
  replica.write("more", "new");
  await replica.activate(2);
  assert.deepEqual([replica.read("file"), replica.read("more")], ["two", "new"]);
});

test("a promotion stops a running receive", async (t) => {
  const [home, replica] = await pair(t);
  await replica.pull(home);
  const hello = { labels: {}, options: { size: "128M" }, lineage: LINEAGE, usedBytes: 0 };
  const serve: JobHandler["serve"] = (_job, pipe, ended) => {
    pipe.write(`${JSON.stringify(hello)}\n${JSON.stringify({ uuid: crypto.randomUUID(), isIncremental: true })}\n`);
    return new Promise((resolve) => ended.addEventListener("abort", () => resolve()));
  };
  const stalled = replica.pull(home, { peer: { run: () => Promise.resolve({}), serve } });
  const stopped = assert.rejects(stalled, /being activated/);
  await until(() => readdirSync(join(replica.path, "pool", "tmp")).length > 0);
  await replica.activate(2);
  await stopped;
  assert.equal(replica.read("file"), "one");
});

test("a move keeps the metadata, and its final pass and the move back are incremental", async (t) => {
  const [first, second] = await pair(t);
  sh(
    `cd ${first.data}; ln file link; truncate -s 1G sparse; mkfifo fifo; mknod null c 1 3; chown 70:71 . file; chmod 2750 .`,
  );
  const describe = (node: SizedNode): string => sh(`cd ${node.data}; stat -c '%n %F %a %u %g %h %s %y' . *`);
  await first.hold();
  assert.ok((await second.copy(first)) > 2 * MIB);
  await assert.rejects(second.copy(first, { final: true }), /in use by c1/);
  await assert.rejects(second.activate(2, "move"), /incomplete/);
  first.write("file", "two");
  await first.volumes.release("c1", signal);
  const expected = describe(first);
  await second.restart();
  assert.ok((await second.copy(first, { final: true })) < MIB);
  await assert.rejects(first.hold("c2"), /being moved/);
  await first.volumes.forget("c2", signal);
  await second.activate(2, "move");
  await first.retire(2);
  assert.deepEqual([describe(second), second.read("link")], [expected, "two"]);
  second.write("file", "three");
  assert.ok((await first.copy(second, { stagedId: "back", epoch: 2 })) < MIB);
  second.write("file", "four");
  assert.ok((await first.copy(second, { stagedId: "back", epoch: 2, final: true })) < MIB);
  await first.activate(3, "back");
  await first.volumes.staging.keepOnly(new Set(), signal);
  assert.deepEqual([first.read("file"), await kinds(first), first.loopDevices().length], ["four", ["received"], 1]);
});

test("the home keeps few snapshots, and drops an absent replica's when space is short", async (t) => {
  const clock = quickClock();
  const [home, near] = await pair(t, clock);
  const away = await SizedNode.start(t, clock);
  await home.resize(256 * MIB);
  home.write("old", randomBytes(120 * MIB));
  await away.pull(home);
  rmSync(join(home.data, "old"));
  for (const text of ["a", "b", "c", "d"]) {
    home.write("file", text);
    await near.pull(home);
  }
  await near.pull(home);
  await until(async () => (await kinds(home)).length === 2);
  clock.skip(3_600_000);
  await near.pull(home);
  home.write("new", randomBytes(80 * MIB));
  sh(`sync -f ${home.data}`);
  await until(async () => (await kinds(home)).length === 1);
  await until(async () => sh(`sync -f ${home.data}`) === "" && (await spaceOf(home.path)).availableBytes > 100 * MIB);
  // Both copies do not fit into the volume's size, so the replica borrows room and returns it.
  home.write("newer", randomBytes(50 * MIB));
  assert.ok((await away.pull(home)) > 130 * MIB);
  assert.ok(statSync(away.image).size > 256 * MIB);
  // Whether more data would fit again depends on where btrfs has put its chunks.
  sh(`rm ${home.data}/new ${home.data}/newer`);
  await until(async () => (await away.pull(home)) === 0 && statSync(away.image).size === 256 * MIB);
  await away.activate(2);
  assert.equal(sh(`diff -r ${home.data} ${away.data}`), "");
});

test("a volume that is full is replicated, and gets back the space of deleted files", async (t) => {
  const [home, replica] = await pair(t, quickClock());
  assert.throws(() => home.write("big", randomBytes(130 * MIB)), { code: "ENOSPC" });
  const pulls = (): Promise<boolean> =>
    replica.pull(home).then(
      () => true,
      () => false,
    );
  await until(pulls);
  rmSync(join(home.data, "big"));
  await until(async () => (await pulls()) && (await spaceOf(home.path)).availableBytes > 50 * MIB);
  home.write("file", "two");
  await replica.pull(home);
  await replica.activate(2);
  assert.equal(replica.read("file"), "two");
});

test("a volume that is full can be moved and backed up", async (t) => {
  const [home, target] = await pair(t);
  assert.throws(() => home.write("big", Buffer.alloc(130 * MIB, 1)), { code: "ENOSPC" });
  const { withSnapshot } = await home.volumes.sized();
  assert.equal(await withSnapshot(NAME, (dir) => Promise.resolve(sh(`cat ${dir}/file`)), signal), "one");
  await target.copy(home);
  await target.copy(home, { final: true });
  await target.activate(2, "move");
  assert.equal(sh(`diff -r ${home.data} ${target.data}`), "");
});

test("the job reports failures, recovers, and grows the replica with the home", async (t) => {
  const [home, replica] = await pair(t, quickClock());
  const stop = new AbortController();
  const work = { $case: "replicate", value: { lineage: LINEAGE, epoch: 2, intervalMs: 10_000, group: [] } } as const;
  const sized = await home.volumes.sized();
  const run = testJobRun({ volume: NAME, work }, { peer: replicateHandler(sized), signal: stop.signal });
  const target = await replica.volumes.sized();
  const ended = assert.rejects(replicateHandler(target, new LeaseGrantor(target.deps.clock)).run(run), {
    name: "AbortError",
  });
  try {
    await until(() => run.reported.some(({ error = "" }) => error.includes("has epoch 1, not 2")));
    await home.activate(2);
    await until(() => run.reported.some(({ error }) => error === ""));
    await home.resize(320 * MIB);
    await until(async () => (await replica.disk())?.capacityBytes === 320 * MIB);
    assert.equal((await spaceOf(replica.path)).totalBytes, 320 * MIB);
  } finally {
    stop.abort();
    await ended;
    await run.peerEnded();
  }
});
