// Tests the copy job for plain volumes with the real rsync, between two directories that stand for two nodes.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, statSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { LocalVolumes } from "../../agent/volume/local.ts";
import { copyOf } from "../../agent/volume/record.ts";
import { createCopyHandler } from "../../agent/volume/rsync/copy-job.ts";
import type { JobHandler } from "../../agent/volume/types.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { seededRandom } from "../../proto/base/random.ts";
import { ActivateWork, CopyWork } from "../../proto/gen/volume-jobs.ts";
import { listOf, recordList } from "./support/image-list.ts";
import { type TestJobOptions, type TestJobRun, testJobRun } from "./support/jobs.ts";
import {
  createVolume,
  describeTree,
  fillWithOddities,
  letFilesAge,
  mapFile,
  openVolumes,
  setXattr,
  shell,
  temporaryDir,
} from "./support/plain-volumes.ts";

const MIB = 1024 ** 2;

interface Nodes {
  readonly source: LocalVolumes;
  readonly target: LocalVolumes;
  readonly from: string;
  /** The staged copy. */
  readonly to: string;
}

type CopyOptions = Partial<CopyWork & TestJobOptions> & { readonly volume?: string };

async function openNodes(t: TestContext, disks: { source?: string; target?: string } = {}): Promise<Nodes> {
  const targetDir = join(temporaryDir(t, disks.target), "volumes");
  const source = await openVolumes(join(temporaryDir(t, disks.source), "volumes"));
  const target = await openVolumes(targetDir);
  return { source, target, from: await createVolume(source), to: join(targetDir, ".staged/move/_data") };
}

/** Handlers are created for every job, as after a restart of both daemons. */
function handlerOf(volumes: LocalVolumes): Required<JobHandler> {
  return createCopyHandler({ volumes, clock: systemClock, random: seededRandom(1) });
}

async function copy({ source, target }: Nodes, options: CopyOptions = {}): Promise<TestJobRun> {
  const work = { $case: "copy", value: CopyWork.create({ stagedId: "move", ...options }) } as const;
  const run = testJobRun({ volume: options.volume ?? "data", work }, { peer: handlerOf(source), ...options });
  try {
    await handlerOf(target).run(run);
  } finally {
    await run.peerEnded();
  }
  return run;
}

test("a move preserves every kind of file and attribute, and the volume's record", async (t) => {
  const nodes = await openNodes(t);
  const { from, source, target } = nodes;
  fillWithOddities(from);
  await letFilesAge();
  const { receivedBytes, reported } = await copy(nodes);
  assert.ok(receivedBytes() < MIB, "holes are not sent");
  assert.deepEqual(describeTree(nodes.to), describeTree(from));
  assert.ok((reported[0]?.totalBytes ?? 0) > 32 * MIB && reported[0]?.doneBytes === 0);
  assert.equal(reported.at(-1)?.doneBytes, reported.at(-1)?.totalBytes);
  assert.equal(await target.staging.isComplete("move"), false);
  assert.equal(copyOf(source.get("data")).state, "active");

  await copy(nodes, { final: true });
  assert.equal(copyOf(source.get("data")).state, "sealed");
  await target.copies.activate("data", ActivateWork.create({ lineage: "l", epoch: 1, stagedId: "move" }), t.signal);
  const { createdAtMs, labels, mountpoint } = target.get("data");
  assert.deepEqual(describeTree(mountpoint), describeTree(from));
  assert.ok(statSync(join(mountpoint, "sparse")).blocks < 100);
  assert.deepEqual([labels, createdAtMs], [{ team: "shop" }, source.get("data").createdAtMs]);
  assert.deepEqual(readdirSync(join(mountpoint, "..")).sort(), ["_data", "volume.json"]);
});

test("a move takes the list of an image's files along, unless that names a file outside the volume", async (t) => {
  for (const name of ["/caf\u00E9", "/../a", "/\u012E\u012E/a"]) {
    const nodes = await openNodes(t);
    const files = await recordList(nodes.source, name, t.signal);
    await copy(nodes, { final: true });
    await nodes.target.copies.activate(
      "data",
      ActivateWork.create({ lineage: "l", epoch: 1, stagedId: "move" }),
      t.signal,
    );
    assert.deepEqual(await listOf(nodes.target, "data"), name.startsWith("/caf") ? files : undefined);
  }
});

/** Each is prepared before the pre-copy, and changed after it in a way that rsync's quick check misses. */
const TRAPS: Record<string, readonly [prepare: string, change: string]> = {
  "same size and second": ["echo old > f; touch -d @1000.1 f", "echo new > f; touch -d @1000.2 f"],
  "write that keeps the mtime": ["echo old > f; touch -d @1000 f", "echo new > f; touch -d @1000 f"],
  "files renamed over each other": ["echo 1 > a; echo 2 > b; touch -d @1000 a b", "mv a c; mv b a; mv c b"],
  "directories swapped": [
    "mkdir -p a/d b/d; echo 1 > a/d/f; echo 2 > b/d/f; touch -d @1000 a/d/f b/d/f",
    "mv a c; mv b a; mv c b; touch a/new b/new",
  ],
  "hard link broken": ["echo 1 > a; ln a b", "cp -p a c; mv c b"],
  "hard links regrouped": ["echo 1 > a; echo 2 > c; touch -d @1000 a c; ln a b; ln c d", "ln -f c b; ln -f a d"],
};

test("the final pass copies the changes that rsync alone loses, and no unchanged file", async (t) => {
  const nodes = await openNodes(t, { source: "" });
  const { from, to } = nodes;
  const plain = temporaryDir(t);
  const plainRsync = (): void => shell(`rsync -aHAX --numeric-ids --delete ./ ${plain}`, from);
  for (const [name, [prepare]] of Object.entries(TRAPS)) shell(`mkdir "${name}"; cd "${name}"; ${prepare}`, from);
  shell("mkdir mmap; head -c 4096 /dev/zero > mmap/f; head -c 4M /dev/urandom > unchanged", from);
  const write = mapFile(t, join(from, "mmap/f"));
  write(1);
  await letFilesAge();
  plainRsync();
  const { ctimeNs } = statSync(join(from, "mmap/f"), { bigint: true });
  write(2);
  assert.equal(statSync(join(from, "mmap/f"), { bigint: true }).ctimeNs, ctimeNs, "a dirty page sets no timestamp");
  plainRsync();
  assert.notDeepEqual(describeTree(join(plain, "mmap")), describeTree(join(from, "mmap")));

  await copy(nodes);
  write(3);
  for (const [name, [, change]] of Object.entries(TRAPS)) shell(change, join(from, name));
  await letFilesAge();
  plainRsync();
  for (const name of Object.keys(TRAPS))
    assert.notDeepEqual(describeTree(join(plain, name)), describeTree(join(from, name)), `rsync alone: ${name}`);
  const final = await copy(nodes, { final: true });
  assert.deepEqual(describeTree(to), describeTree(from));
  assert.ok(final.receivedBytes() < MIB);
});

test("a write through mmap on tmpfs, which never sets a timestamp, is copied", async (t) => {
  const nodes = await openNodes(t, { source: "tmpfs" });
  shell("head -c 4096 /dev/zero > f", nodes.from);
  const write = mapFile(t, join(nodes.from, "f"));
  write(1);
  await letFilesAge();
  await copy(nodes);
  write(2);
  await copy(nodes, { final: true });
  assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
});

for (const [name, disk] of Object.entries({ ext4: "", btrfs: "btrfs" }))
  test(`a write that began long before the scan and ends after it is copied, on ${name}`, async (t) => {
    const nodes = await openNodes(t, { source: disk });
    const program = join(temporaryDir(t), "held-write");
    shell(`cc -pthread -o ${program} support/held-write.c`, import.meta.dirname);
    shell("head -c 1M /dev/urandom > f", nodes.from);
    const writer = spawn(program, [join(nodes.from, "f")]);
    const exited = once(writer, "exit");
    assert.equal(String(await Promise.race([once(writer.stdout, "data"), exited])), "held\n");
    await letFilesAge();
    const precopy = copy(nodes);
    await Promise.race([precopy, systemClock.sleep(4_000, t.signal)]).finally(() => writer.stdin.end());
    assert.deepEqual(await exited, [0, null]);
    await precopy;
    await copy(nodes, { final: true });
    assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
  });

test("directories that were swapped during a pass and swapped back are copied again", async (t) => {
  const nodes = await openNodes(t);
  const swap = "mv a c; mv b a; mv c b";
  shell("mkdir a b; echo 1 > a/f; echo 2 > b/f; touch -d @1000 a/f b/f", nodes.from);
  await letFilesAge();
  await copy(nodes);
  shell(swap, nodes.to);
  shell(`${swap}; ${swap}`, nodes.from);
  await copy(nodes, { final: true });
  assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
});

test("changes of type, removals and changed attributes arrive, and links are not followed", async (t) => {
  const nodes = await openNodes(t);
  const outside = temporaryDir(t);
  shell("echo keep > f", outside);
  const before = describeTree(outside);
  shell(
    `mkdir -p a/b d; echo 1 > a/b/f; echo 2 > d/f; echo 3 > f; echo 4 > g; echo 5 > h; ln -s ${outside} l`,
    nodes.from,
  );
  await letFilesAge();
  await copy(nodes);
  shell(`rm -r a d f g l; echo 1 > a; ln -s ${outside} d; mkdir f l; echo new > l/f; chown 3:4 h`, nodes.from);
  setXattr(join(nodes.from, "h"), ["user.new", Buffer.from("1")]);
  await copy(nodes, { final: true });
  assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
  assert.deepEqual(describeTree(outside), before);
});

test("a mount inside the volume is not crossed", async (t) => {
  const nodes = await openNodes(t);
  shell(`mkdir inner; mount --bind ${temporaryDir(t)} inner; echo host > inner/f`, nodes.from);
  await copy(nodes, { final: true });
  assert.deepEqual(readdirSync(join(nodes.to, "inner")), []);
});

test("an interrupted pre-copy keeps its finished files and no partial one", async (t) => {
  const nodes = await openNodes(t);
  shell("for n in 1 2 3 4 5 6 7 8; do head -c 4M /dev/urandom > f$n; done", nodes.from);
  await letFilesAge();
  await assert.rejects(copy(nodes, { cutAfterBytes: 22 * MIB }), /the link was cut/);
  await assert.rejects(copy(nodes, { cutAfterBytes: 2 * MIB, final: true }), /the link was cut/);
  assert.equal(await nodes.target.staging.isComplete("move"), false);
  shell("echo partial > .f8.AbCdEf", nodes.to);
  const final = await copy(nodes, { final: true });
  assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
  assert.ok(final.receivedBytes() < 21 * MIB);
});

test("a pass is tried again when the source's daemon restarts, and a complete copy needs no source", async (t) => {
  const nodes = await openNodes(t);
  shell("echo 1 > f", nodes.from);
  const real = handlerOf(nodes.source);
  const stopping = (): Promise<never> => Promise.reject(new SwarmError("Unavailable", "the daemon is stopping"));
  const answers = [stopping];
  const serve: typeof real.serve = (...args) => (answers.shift() ?? real.serve)(...args);
  await copy(nodes, { peer: { ...real, serve }, final: true });
  await copy(nodes, { peer: { ...real, serve: stopping }, final: true });
  assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
  assert.equal(await nodes.target.staging.isComplete("move"), true);
});

test("a repeated pre-copy runs rsync only if a file has changed", async (t) => {
  for (const change of ["true", "echo 2 > f"]) {
    const nodes = await openNodes(t);
    shell("mkdir sub; echo 1 > f; ln f sub/link; ln -s f symlink", nodes.from);
    await letFilesAge();
    const real = handlerOf(nodes.source);
    let passes = 0;
    const serve: typeof real.serve = (...args) => {
      if (++passes === 2) shell(change, nodes.from);
      return real.serve(...args);
    };
    const work = { $case: "copy", value: CopyWork.create({ stagedId: "move" }) } as const;
    const run = testJobRun({ volume: "data", work }, { peer: { ...real, serve } });
    // Every pass seems to take a minute, so there are two.
    const clock = { ...systemClock, monotonicMs: () => passes * 60_000 };
    await createCopyHandler({ volumes: nodes.target, clock, random: seededRandom(1) }).run(run);
    const outcomes = (await run.peerEnded()).map(({ status }) => status);
    assert.deepEqual(outcomes, ["fulfilled", change === "true" ? "rejected" : "fulfilled"]);
    assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
    await copy(nodes, { final: true });
    assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
  }
});

test("a pre-copy tolerates a busy volume, and the final pass does not", async (t) => {
  const nodes = await openNodes(t);
  shell("for n in $(seq 200); do echo $n > f$n; done", nodes.from);
  const real = handlerOf(nodes.source);
  let round = 0;
  // It changes the volume whenever the target says something, which it first does once rsync has started.
  const serve: typeof real.serve = (job, pipe, signal) => {
    const push = pipe.push.bind(pipe);
    pipe.push = (chunk) => {
      round += 1;
      shell(`rm -f f${round} new*; echo 1 > new${round}; echo 1 >> f200`, nodes.from);
      return push(chunk);
    };
    return real.serve(job, pipe, signal);
  };
  await copy(nodes, { peer: { ...real, serve } });
  await assert.rejects(copy(nodes, { peer: { ...real, serve }, final: true }), /has vanished|changed after/);
  assert.equal(await nodes.target.staging.isComplete("move"), false);
  await copy(nodes, { final: true });
  assert.deepEqual(describeTree(nodes.to), describeTree(nodes.from));
});

test("space and inodes are checked before anything is copied", async (t) => {
  const nodes = await openNodes(t, { target: "-N 64" });
  shell("fallocate -l 80M big", nodes.from);
  await assert.rejects(copy(nodes), /not enough disk space for volume data/);
  shell("rm big; touch $(seq 500)", nodes.from);
  await assert.rejects(copy(nodes), /volume data needs 500 inodes/);
  assert.deepEqual(readdirSync(nodes.to), []);
});

test("a disk that fills up during the copy fails it, and gets its space back", async (t) => {
  const nodes = await openNodes(t, { target: "tmpfs" });
  shell("for n in 1 2 3 4; do head -c 8M /dev/urandom > f$n; done", nodes.from);
  const { staging } = nodes.target;
  const checkSpace = staging.checkSpace.bind(staging);
  t.mock.method(staging, "checkSpace", async (bytes: number, what: string) => {
    await checkSpace(bytes, what);
    shell("fallocate -l 44M ../../../../other", nodes.to);
  });
  await assert.rejects(copy(nodes), /disk filled up while it received volume data; free some space/);
  const { bavail, bsize } = statfsSync(nodes.to);
  assert.ok(bavail * bsize > 19 * MIB);
});

test("it rejects volumes that it must not copy or replace", async (t) => {
  const nodes = await openNodes(t);
  const { source, target } = nodes;
  const request = { driver: "", labels: {}, options: {} };
  const options = { type: "none", o: "bind", device: temporaryDir(t) };
  await source.create({ ...request, name: "shared", options }, t.signal);
  await assert.rejects(copy(nodes, { volume: "shared" }), /it is a mounted file system/);
  const { name } = await source.create({ ...request, name: "" }, t.signal);
  await assert.rejects(copy(nodes, { volume: name }), /it is anonymous/);
  await assert.rejects(copy(nodes, { epoch: 7 }), /not the copy to move/);
  shell("echo mine > f", await createVolume(target));
  await assert.rejects(copy(nodes), /already has a volume data with data of its own/);
  const use = { ...request, name: "data", target: "/data", image: undefined };
  await source.hold({ containerId: "c1", task: "db.1", uses: [use] }, t.signal);
  await assert.rejects(copy(nodes, { final: true }), /in use by db\.1/);
  assert.equal(existsSync(nodes.to), false);
});
