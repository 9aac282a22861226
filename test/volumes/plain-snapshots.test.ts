// Tests snapshots of plain volumes with the real rsync and real containers.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, after, test } from "node:test";
import type { EngineContainer } from "../../agent/engine/types.ts";
import type { Writer } from "../../agent/volume/rsync/freeze.ts";
import { type SnapshotDeps, plainSnapshots } from "../../agent/volume/rsync/snapshot.ts";
import { detectCgroups } from "../../native/cgroup/cgroup.ts";
import { openCgroups, startThawWatchdog } from "../../native/index.ts";
import { defined } from "../../proto/base/assert.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { NEVER, openEngine } from "../container/support/engine.ts";
import { makeTestBed } from "../container/support/tiny-root.ts";
import { spinUntil } from "../support/time/spin-until.ts";
import {
  createVolume,
  describeTree,
  fillWithOddities,
  letFilesAge,
  mapFile,
  openVolumes,
  shell,
  temporaryDir,
} from "./support/plain-volumes.ts";

const bed = makeTestBed();
const { close, create, engine, volumes } = await openEngine(bed, "state");
const IDLE = "exec sleep 600";
/** At any instant, a is equal to z or one ahead. */
const COUNT = "n=0; while :; do n=$((n+1)); echo $n >> /v/a; echo $n >> /v/z; done";

after(async () => {
  close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function runOn(
  t: TestContext,
  source: string,
  { readOnly = false, script = IDLE } = {},
): Promise<EngineContainer> {
  const mounts = [Mount.create({ type: Mount_Type.VOLUME, source, target: "/v", readOnly })];
  const container = await create(script, { container: { mounts } });
  t.after(() => container.remove({ force: true, volumes: true }));
  await container.start();
  return container;
}

function snapshotOf(name: string, more: Partial<SnapshotDeps> = {}, signal = NEVER): Promise<Record<string, string>> {
  const withSnapshot = plainSnapshots({ volumes, containers: () => engine.list(), clock, ...more });
  return withSnapshot(name, (dir) => Promise.resolve(describeTree(dir)), signal);
}

/** Calls `then` whenever the container has been paused. */
function watched(container: EngineContainer, then: () => unknown): () => readonly Writer[] {
  const pauseBriefly: Writer["pauseBriefly"] = async () => {
    const resume = await container.pauseBriefly();
    await then();
    return resume;
  };
  return () => engine.list().map((each) => (each === container ? { ...each, pauseBriefly } : each));
}

function pausesOf({ id }: EngineContainer): number {
  return engine.events.recent().filter((event) => event.id === id && event.action === "pause").length;
}

function isPaused(container: EngineContainer): boolean {
  return defined(container.running(), "the container").isPaused();
}

const leftovers = (): string[] => readdirSync(join(bed.base, "state/volumes/.tmp"));

test("a snapshot of a busy volume is from one instant, and only running writers are paused", async (t) => {
  const dir = await createVolume(volumes, "busy");
  shell("head -c 20M /dev/urandom > middle", dir);
  const [writer, reader, paused] = [
    await runOn(t, "busy", { script: COUNT }),
    await runOn(t, "busy", { readOnly: true }),
    await runOn(t, "busy"),
  ];
  await paused.pause();
  await spinUntil(() => readdirSync(dir).length === 3);
  const read = (snapshot: string): Promise<number> => {
    assert.equal(isPaused(writer), false);
    const [a = 0, z = 0] = ["a", "z"].map((name) => readFileSync(join(snapshot, name), "utf8").split("\n").length);
    return Promise.resolve(a - z);
  };
  const ahead = await plainSnapshots({ volumes, containers: () => engine.list(), clock })("busy", read, NEVER);
  assert.ok(ahead === 0 || ahead === 1, String(ahead));
  assert.deepEqual([pausesOf(writer), pausesOf(reader), isPaused(paused), leftovers()], [1, 0, true, []]);
});

test("a snapshot has every attribute, and the writes that set no mtime before the pause", async (t) => {
  const dir = await createVolume(volumes, "odd");
  fillWithOddities(dir);
  shell("head -c 4096 /dev/zero > mapped; echo old > same; touch -d @1000 same", dir);
  const write = mapFile(t, join(dir, "mapped"));
  write(1);
  await letFilesAge();
  const containers = watched(await runOn(t, "odd"), () => {
    write(2);
    shell("echo new > same; touch -d @1000 same", dir);
    return letFilesAge();
  });
  assert.deepEqual(await snapshotOf("odd", { containers }), describeTree(dir));
});

test("a pause that takes too long is ended and tried again, and then the error suggests a size", async (t) => {
  const writer = await runOn(t, "slow");
  const containers = watched(writer, () => clock.sleep(50, NEVER));
  await assert.rejects(snapshotOf("slow", { containers, freezeMsMax: 1 }), /in 3 attempts: .* volume with a size/);
  assert.deepEqual([pausesOf(writer), isPaused(writer), leftovers()], [3, false, []]);
});

test("a writer that is unpaused causes another attempt, and a paused one can be stopped", async (t) => {
  const writer = await runOn(t, "disturbed");
  const actions = [() => writer.unpause(), () => writer.stop({ graceMs: 0 })];
  // Stopping releases the volume, which waits for its lock.
  let stopped: Promise<unknown> | undefined;
  const containers = watched(writer, async () => {
    const running = defined(writer.running(), "the container");
    stopped = actions.shift()?.();
    await spinUntil(() => !running.isPaused());
  });
  await snapshotOf("disturbed", { containers });
  await stopped;
  assert.deepEqual([pausesOf(writer), writer.view().state.status], [2, "exited"]);
});

test("a cancelled snapshot unpauses its containers and leaves nothing", async (t) => {
  const writer = await runOn(t, "cancelled");
  const stop = new AbortController();
  const containers = watched(writer, () => stop.abort(new Error("no longer needed")));
  await assert.rejects(snapshotOf("cancelled", { containers }, stop.signal), /no longer needed/);
  assert.deepEqual([isPaused(writer), leftovers()], [false, []]);
});

test("a snapshot needs room for a copy, unless the file system has reflinks", async (t) => {
  const small = await openVolumes(join(temporaryDir(t, "tmpfs"), "volumes"));
  shell("head -c 40M /dev/urandom > big", await createVolume(small));
  await assert.rejects(snapshotOf("data", { volumes: small }), /not enough disk space for a snapshot of volume data/);

  const cloning = await openVolumes(join(temporaryDir(t, "btrfs"), "volumes"));
  const dir = await createVolume(cloning);
  fillWithOddities(dir);
  shell("head -c 140M /dev/urandom > big", dir);
  assert.deepEqual(await snapshotOf("data", { volumes: cloning }), describeTree(dir));
});

test("the watchdog unpauses a container when the daemon is killed", async (t) => {
  const writer = await runOn(t, "killed");
  const running = defined(writer.running(), "the container");
  const module = join(import.meta.dirname, "../../native/cgroup/thaw-watchdog.ts");
  const script = `require("${module}").startThawWatchdog([${JSON.stringify(running.thawControl())}], 600000).then(console.log)`;
  const daemon = spawn(process.execPath, ["-e", script], { stdio: ["ignore", "pipe", "inherit"] });
  await once(daemon.stdout, "data");
  await running.pause(NEVER);
  daemon.kill("SIGKILL");
  await spinUntil(() => !running.isPaused());
});

test("the watchdog thaws a v2 cgroup at its deadline", async (t) => {
  const v2 = defined(detectCgroups().v2, "the cgroup v2 hierarchy");
  const path = `${bed.cgroupParent}/watched`;
  shell(`mkdir -p .${path}`, v2);
  const cgroup = defined(openCgroups({ layout: { version: "v2", v1: new Map(), v2 } }).find(path), "the cgroup");
  await cgroup.freeze(NEVER);
  assert.equal(cgroup.isFrozen(), true);
  const watchdog = await startThawWatchdog([cgroup.thawControl()], 50);
  t.after(() => watchdog.end({ isThawed: true }));
  await spinUntil(() => !cgroup.isFrozen());
});

test("neither the end of a pause nor the watchdog thaws a cgroup in a frozen fence", async (t) => {
  const v2 = defined(detectCgroups().v2, "the cgroup v2 hierarchy");
  const path = `${bed.cgroupParent}/volume-fenced/writer`;
  shell(`mkdir -p .${path}; echo 1 > .${path}/../cgroup.freeze`, v2);
  const cgroup = defined(openCgroups({ layout: { version: "v2", v1: new Map(), v2 } }).find(path), "the cgroup");
  const events = (): string => readFileSync(join(v2, path, "cgroup.events"), "utf8");
  await cgroup.freeze(NEVER);
  cgroup.thaw();
  assert.match(events(), /frozen 1/);
  await cgroup.freeze(NEVER);
  const watchdog = await startThawWatchdog([cgroup.thawControl()], 50);
  t.after(() => watchdog.end({ isThawed: true }));
  await spinUntil(() => !cgroup.isFrozen());
  assert.match(events(), /frozen 1/);
});
