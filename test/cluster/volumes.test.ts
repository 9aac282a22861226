// A service that stores its data in a volume. After its container, daemon or host fails, the next task on that node
// finds all the data.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { eventually } from "./support/timeouts.ts";
import { leftovers, mountsNaming } from "./support/leftovers.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "volume", workers: 1 });
const DEMO = "tsswarm/demo:1";
const ON_W1 = ["--constraint", "node.hostname==w1", "--restart-delay", "100ms", "--stop-grace-period", "100ms"];
const START = "echo start >> /var/lib/db/starts; exec sleep 1000";
const volumes = `${labNodePaths(lab.lab.name, "w1").stateDir}/volumes`;

/** Waits until the database has recorded at least `count` starts, and returns the number. */
async function starts(count: number): Promise<number> {
  const file = `${volumes}/data-1/_data/starts`;
  return eventually(() => {
    const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").length - 1 : 0;
    return lines >= count ? lines : undefined;
  });
}

test("a database finds its data on the same node after a kill and after a power loss", async () => {
  const mount = ["--mount", "source=data-{{.Task.Slot}},target=/var/lib/db"];
  await lab.create("db", ...ON_W1, ...mount, DEMO, "sh", "-c", START);
  const [first] = await lab.untilRunning("db", 1);
  assert.equal(await starts(1), 1);
  process.kill(first?.status.container?.pid ?? 0, "SIGKILL");
  assert.equal(await starts(2), 2);
  await lab.powerOff("w1");
  await lab.start("w1");
  assert.equal(await starts(3), 3);

  const [task] = await lab.untilRunning("db", 1);
  const refused = await lab.tsswarm("w1", ["volume", "rm", "data-1"]);
  assert.equal(refused.code, 1);
  const user = `db.1 (${task?.id})`;
  assert.equal(refused.stderr, `Error response from daemon: remove data-1: volume is in use - [${user}]\n`);
  // Volumes are local to their node.
  assert.equal(await lab.run("volume", "ls", "-q"), "");
  await lab.remove("db");
  assert.equal(await starts(3), 3);
  await eventually(async () => ((await lab.tsswarm("w1", ["volume", "rm", "data-1"])).code === 0 ? true : undefined));
  assert.equal(existsSync(`${volumes}/data-1`), false);
});

test("replicas on a node share a mounted volume, which is unmounted after they stop", async () => {
  const memory = `type=volume,source=mem,target=/mem,volume-opt=type=tmpfs,volume-opt=device=tmpfs,"volume-opt=o=size=1m,mode=700"`;
  await lab.create("pair", "--replicas", "2", ...ON_W1, "--mount", memory, DEMO, "sleep", "1000");
  await lab.untilRunning("pair", 2);
  await lab.run("exec", "pair.1", "sh", "-c", "echo shared > /mem/file");
  await lab.kill("w1");
  await lab.start("w1");
  const read = await eventually(async () => {
    const ran = await lab.tsswarm("m1", ["exec", "pair.2", "cat", "/mem/file"]);
    return ran.code === 0 ? ran.stdout : undefined;
  });
  assert.equal(read, "shared\n");
  assert.equal(mountsNaming(`${volumes}/mem/`).length > 0, true);
  await lab.remove("pair");
  assert.deepEqual(leftovers(lab.lab), []);
  assert.deepEqual(mountsNaming(`${volumes}/`), []);
});

test("a container is rejected if its volume exists with other options", async () => {
  await lab.run("volume", "create", "plain");
  const mount = "--mount=src=plain,dst=/v,volume-opt=type=tmpfs,volume-opt=device=tmpfs";
  const { code, stderr } = await lab.tsswarm("m1", ["run", "--rm", mount, DEMO, "true"]);
  assert.equal(code, 125);
  assert.match(stderr, /volume plain already exists on this node with other options/);
  await lab.run("volume", "rm", "plain");
  for (let round = 0; round < 2; round += 1) await lab.run("run", "--rm", mount, DEMO, "true");
  await lab.run("volume", "rm", "plain");
});
