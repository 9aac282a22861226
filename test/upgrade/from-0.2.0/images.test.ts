// Images that no registry has, while the leader or a worker still runs 0.2.0.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../cluster/support/timeouts.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "images", release: "0.2.0", managers: 1, workers: 1 });
const { current, earlier, lab } = mixed;
/** Nothing listens there. */
const APP = "127.0.0.1:9/app";

async function build(node: string, release: string): Promise<string> {
  const dir = `${lab.scratch}/${release}`;
  mkdirSync(dir);
  writeFileSync(`${dir}/Dockerfile`, `FROM ${DEMO}\nENV RELEASE=${release}\n`);
  return (await earlier(node, "build", "-q", "-t", APP, dir)).trim();
}

async function isOnWorker(image: string): Promise<boolean> {
  return (await lab.tsswarm("w1", ["image", "inspect", image])).code === 0;
}

test("under a leader of 0.2.0, an upgraded worker prunes what is unused and keeps the image of its ended task", async () => {
  await mixed.upgrade("w1");
  const first = await build("m1", "one");
  const flags = ["--constraint", "node.role==worker", "--stop-signal", "SIGKILL", "--update-monitor", "100ms"];
  await earlier("m1", "service", "create", "-q", "--name", "app", ...flags, APP);
  await build("m1", "two");
  await earlier("m1", "service", "update", "-q", "--image", APP, "app");
  const unused = await build("w1", "unused");
  await current("w1", "image", "prune", "-af");
  assert.deepEqual([await isOnWorker(first), await isOnWorker(unused)], [true, false]);
});

test("an upgraded leader copies an image to a worker of 0.2.0", async () => {
  await mixed.takeBack("w1");
  const image = await build("m1", "three");
  await earlier("m1", "service", "create", "-d", "--name", "idle", "--replicas", "0", APP);
  await mixed.upgrade("m1");
  await eventually(
    async () => ((await isOnWorker(image)) ? true : undefined),
    () => "the worker has a copy",
  );
});
