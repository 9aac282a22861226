// A node whose state directory was damaged or wiped. The daemon reports the problem, accepts the command that fixes it,
// and leaves no orphaned container running.

import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openCgroups } from "../../native/index.ts";
import { eventually } from "./support/timeouts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "lost", workers: 1 });
const { cgroupParent, stateDir } = labNodePaths(lab.lab.name, "w1");

function running(): number {
  return openCgroups().find(cgroupParent)?.procs().length ?? 0;
}

async function joinAgain(): Promise<void> {
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const joined = await lab.tsswarm("w1", ["swarm", "join", "--token", token, `${lab.address("m1")}:2377`]);
  assert.equal(joined.code, 0, joined.stderr);
}

test("a node with a damaged identity reports it, and can leave, which removes its containers", async () => {
  await lab.create("web", "--mode", "global", "tsswarm/demo:1");
  await lab.untilRunning("web", 2);
  await lab.kill("w1");
  await writeFile(`${stateDir}/node/cert.pem`, "");
  await lab.start("w1");
  const info = await lab.tsswarm("w1", ["info", "--format", "{{.Swarm.LocalNodeState}} {{.Swarm.Error}}"]);
  assert.match(info.stdout, /^error invalid node identity in .*: .* `tsswarm swarm leave --force`/);
  assert.ok(running() > 0, "its containers run on meanwhile");
  const left = await lab.tsswarm("w1", ["swarm", "leave", "--force"]);
  assert.equal(left.code, 0, left.stderr);
  await eventually(() => (running() === 0 ? true : undefined));
});

test("the next daemon stops the containers of a wiped state directory", async () => {
  await joinAgain();
  await eventually(() => (running() > 0 ? true : undefined));
  await lab.kill("w1");
  for (const folder of ["agent", "containers", "network", "node"])
    await rm(`${stateDir}/${folder}`, { recursive: true });
  await lab.start("w1");
  assert.equal(running(), 0);
  assert.match((await lab.tsswarm("w1", ["info"])).stdout, /Swarm: +inactive/);
  await joinAgain();
  await eventually(() => (running() > 0 ? true : undefined));
});
