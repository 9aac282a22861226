// The snapshots of volumes with a size while real containers write to them.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { growthWatchers } from "../../agent/volume/btrfs/auto/watcher.ts";
import { listHistory } from "../../agent/volume/btrfs/history/entries.ts";
import { HistoryKeeper } from "../../agent/volume/btrfs/history/keeper.ts";
import { takeSnapshots } from "../../agent/volume/btrfs/history/take.ts";
import { openCgroups } from "../../native/index.ts";
import { defined } from "../../proto/base/assert.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { silentLogger as logger } from "../../proto/base/log.ts";
import { systemRandom as random } from "../../proto/base/random.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { NEVER, exec, openEngine } from "../container/support/engine.ts";
import { makeTestBed } from "../container/support/tiny-root.ts";
import { shell } from "./support/plain-volumes.ts";

const bed = makeTestBed();
const { close, create, engine, volumes } = await openEngine(bed, "state");
const sized = await volumes.sized();
const deps = { volumes, sized, containers: () => engine.list(), clock, random, logger };

after(async () => {
  for (const record of volumes.named()) await sized.detach(volumes.stored(record), NEVER);
  close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function runOn(t: TestContext, names: readonly string[], script: string, size = "128M", more = {}) {
  const mounts = names.map((source) =>
    Mount.create({ type: Mount_Type.VOLUME, source, target: `/${source}`, volumeOptions: { size, ...more } }),
  );
  const container = await create(script, { container: { mounts } });
  t.after(() => container.remove({ force: true, volumes: true }));
  await container.start();
  return container;
}

const poolOf = (name: string) => defined(sized.attached(volumes.copies.find(name)), name);

test("the volumes of one container show the same instant", async (t) => {
  await runOn(t, ["log", "table"], "n=0; while :; do n=$((n+1)); echo $n >> /log/n; echo $n >> /table/n; done");
  await setTimeout(200);
  const homes = new Map(["log", "table"].map((name) => [name, poolOf(name)]));
  for (let round = 0; round < 10; round++)
    await takeSnapshots(deps, { homes, id: `00000000000${round}`, kind: "timed" }, NEVER);
  const [logs, tables] = await Promise.all([...homes.values()].map(listHistory));
  const linesOf = ({ dir }: { dir: string }) => readFileSync(join(dir, "data/n"), "utf8").split("\n").length;
  assert.equal(logs.length, 10);
  for (const [index, log] of logs.entries()) {
    assert.deepEqual([tables[index].id, tables[index].createdAtMs], [log.id, log.createdAtMs]);
    assert.ok([0, 1].includes(linesOf(log) - linesOf(tables[index])), `snapshot ${index}`);
  }
});

test("an exec waits for the daemon's pause instead of failing", async (t) => {
  const container = await runOn(t, ["paused"], "exec sleep 600");
  const resume = await container.pauseBriefly();
  const done = exec(container, "sh", "-c", ": >/paused/ran");
  await setTimeout(200);
  assert.deepEqual(readdirSync(volumes.dirOf("paused")), []);
  await resume();
  await done;
  assert.deepEqual(readdirSync(volumes.dirOf("paused")), ["ran"]);
});

test("a user's pause outlasts the daemon's, whichever began first", async (t) => {
  const container = await runOn(t, ["first", "second"], "exec sleep 600");
  const resume = await container.pauseBriefly();
  const paused = container.pause();
  await setTimeout(100);
  await resume();
  await paused;
  const homes = new Map(["first", "second"].map((name) => [name, poolOf(name)]));
  await takeSnapshots(deps, { homes, id: "000000000000", kind: "timed" }, NEVER);
  assert.equal((await listHistory(poolOf("first"))).length, 1);
  assert.equal(container.running()?.isPaused(), true);
});

for (const [size, writtenMiB] of [
  [2048, 1400],
  [512, 320],
  [256, 160],
])
  test(`a container that replaces most of ${size} MiB at full speed gets the space that snapshots held`, async (t) => {
    const name = `big${size}`;
    const write = `busybox dd if=/dev/zero of=file bs=1M count=${writtenMiB} conv=fsync`;
    const script = `set -e; cd /${name}; ${write}; echo >ready; until [ -e go ]; do sleep 0.1; done; busybox rm file; ${write}; echo >done; exec sleep 600`;
    const container = await runOn(t, [name], script, `${size}M`);
    const has = (file: string) => readdirSync(volumes.dirOf(name)).includes(file);
    const until = async (file: string) => {
      while (!has(file) && container.running() !== undefined) await setTimeout(50);
      assert.ok(has(file), `the container failed before ${file}`);
    };
    await until("ready");
    await takeSnapshots(deps, { homes: new Map([[name, poolOf(name)]]), id: "000000000000", kind: "release" }, NEVER);
    assert.equal((await listHistory(poolOf(name))).length, 1);
    const stop = new AbortController();
    t.after(() => stop.abort());
    new HistoryKeeper(deps).run(stop.signal).catch(() => undefined);
    shell("touch go", volumes.dirOf(name));
    await until("done");
    assert.ok((await listHistory(poolOf(name))).every(({ kind }) => kind !== "release"));
  });

async function growing(t: TestContext, name: string, script: string) {
  const stop = new AbortController();
  t.after(() => stop.abort());
  sized.watchGrowth = growthWatchers(deps, stop.signal);
  new HistoryKeeper(deps).run(stop.signal).catch(() => undefined);
  const container = await runOn(t, [name], "exec sleep 600", "256M", { "max-size": "auto" });
  const snapshot = (round: number) =>
    takeSnapshots(
      deps,
      { homes: new Map([[name, poolOf(name)]]), id: `${round}`.padStart(12, "0"), kind: "release" },
      NEVER,
    );
  const write = async (): Promise<void> => {
    await exec(container, "sh", "-c", `cd /${name}; busybox rm -f done; ${script} && echo >done`);
    assert.ok(readdirSync(volumes.dirOf(name)).includes("done"), "the write failed");
  };
  return { snapshot, write };
}

test("the smallest automatic volume grows under a writer at full speed, and keeps its history", async (t) => {
  const { snapshot, write } = await growing(t, "import", "busybox dd if=/dev/zero of=file bs=1M count=1500");
  await snapshot(0);
  await write();
  assert.ok((await listHistory(poolOf("import"))).some(({ kind }) => kind === "release"));
});

test("snapshots do not make an automatic volume grow without end", async (t) => {
  const rewrite = "busybox dd if=/dev/zero of=file bs=1M count=100 conv=fsync";
  const { snapshot, write } = await growing(t, "churn", rewrite);
  for (let round = 0; round < 18; round++) {
    await write();
    await snapshot(round);
  }
  assert.ok(poolOf("churn").capacityBytes <= 1280 * 2 ** 20, String(poolOf("churn").capacityBytes));
  assert.ok((await listHistory(poolOf("churn"))).length >= 2);
});
