// Images that exist in no registry, in a real cluster: they survive prunes, restarts and the loss of the node that built them.

import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "keep", workers: 2 });
/** Nothing listens there. */
const APP = "127.0.0.1:9/app";
const ON_M1 = ["--constraint", "node.hostname==m1", "--stop-grace-period", "1s"];

/** Builds on m1 and returns the image ID. */
async function build(release: string): Promise<string> {
  const dir = `${lab.scratch}/${release}`;
  await mkdir(dir);
  await writeFile(`${dir}/Dockerfile`, `FROM tsswarm/demo:1\nENV RELEASE=${release}\n`);
  return (await lab.run("build", "-q", "-t", APP, dir)).trim();
}

async function has(node: string, image: string): Promise<boolean> {
  return (await lab.tsswarm(node, ["image", "inspect", image])).code === 0;
}

function workerWith(image: string): Promise<string> {
  return eventually(
    async () => {
      for (const worker of ["w1", "w2"]) if (await has(worker, image)) return worker;
      return undefined;
    },
    () => `a worker has a copy of ${image}`,
  );
}

async function prune(node: string, noun = "image", ...flags: readonly string[]): Promise<string> {
  const ran = await lab.tsswarm(node, [noun, "prune", "-f", ...flags]);
  assert.equal(ran.code, 0, ran.stderr);
  return ran.stderr;
}

/** Waits until the service's only task is running and is newer than `earlier`. Returns its ID. */
function runsAfter(service: string, earlier: string): Promise<string> {
  return eventually(
    async () => (await lab.untilRunning(service, 1)).find(({ id }) => id !== earlier)?.id,
    () => `${service} has a new task`,
  );
}

test("the image of a rollback survives prunes on its node and on the node that has its copy, until the service is removed", async () => {
  const first = await build("one");
  await lab.create("app", ...ON_M1, APP);
  const firstTask = await runsAfter("app", "");
  await build("two");
  await lab.run("service", "update", "-d", "--image", APP, "app");
  const secondTask = await runsAfter("app", firstTask);
  const worker = await workerWith(first);
  for (const node of ["m1", worker]) {
    assert.match(await prune(node), /service app needs it for a rollback/);
    assert.match((await lab.tsswarm(node, ["rmi", first])).stderr, /must be forced.*service app/);
  }
  await lab.run("service", "rollback", "-d", "app");
  await runsAfter("app", secondTask);

  await lab.kill("m1");
  await lab.kill(worker);
  await lab.start(worker);
  assert.match(await prune(worker, "system"), /no manager is reachable/);
  assert.ok(await has(worker, first));
  await lab.start("m1");

  await lab.remove("app");
  await eventually(
    async () => ((await prune(worker)) === "" ? true : undefined),
    () => `${worker} keeps nothing`,
  );
  assert.equal(await has(worker, first), false);
});

test("a rollback to an image that was deleted everywhere is refused, and the task keeps running", async () => {
  const old = await build("three");
  await lab.create("lost", ...ON_M1, APP);
  const oldTask = await runsAfter("lost", "");
  await build("four");
  await lab.run("service", "update", "-d", "--image", APP, "lost");
  const task = await runsAfter("lost", oldTask);
  // Remove them together, or the leader creates a new copy.
  const holders = ["m1", await workerWith(old)];
  await Promise.all(holders.map((node) => lab.local(node).removeImage({ ref: old, force: true }, { signal: bound() })));
  const ran = await lab.tsswarm("m1", ["service", "rollback", "-d", "lost"]);
  assert.match(ran.stderr, /service lost cannot roll back to image .* no running node has it/);
  assert.notEqual(ran.code, 0);
  assert.equal((await lab.untilRunning("lost", 1))[0]?.id, task);
  await lab.remove("lost");
});

test("a lost copy is recreated, and a task names the node that has its image while that node is down", async () => {
  const image = await build("five");
  await lab.create("idle", "--replicas", "0", "--stop-grace-period", "1s", APP);
  const holder = await workerWith(image);
  const other = holder === "w1" ? "w2" : "w1";
  await lab.run("rmi", "-f", image);
  await eventually(
    async () => ((await has("m1", image)) ? true : undefined),
    () => "the copy on m1 is made again",
  );
  // So that no third copy can be made in between.
  await lab.kill(other);
  await lab.powerOff(holder);
  await lab.run("rmi", "-f", image);
  await lab.start(other);
  await lab.run("service", "update", "-d", "--replicas", "1", "--constraint-add", `node.hostname==${other}`, "idle");
  await eventually(
    async () =>
      (await lab.run("why", "idle")).includes(`only ${holder} has it, and ${holder} is down`) ? true : undefined,
    () => "why names the node that has the image",
  );
  await lab.start(holder);
  await lab.untilRunning("idle", 1);
});

test("a node that has left the cluster no longer retains images for it", async () => {
  const image = await build("six");
  await lab.create("left", "--replicas", "0", APP);
  const worker = await workerWith(image);
  assert.equal((await lab.tsswarm(worker, ["swarm", "leave"])).code, 0);
  assert.equal(await prune(worker), "");
  assert.equal(await has(worker, image), false);
});
