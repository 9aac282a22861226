// History queries on real managers: on a follower right after a change, and on the last surviving manager.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./support/timeouts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "past", managers: 2, workers: 0 });

test("a follower reports the latest change, also after quorum is lost", async () => {
  lab.entryNode = "m2";
  await lab.create("web", "tsswarm/demo:1");
  const [task] = await lab.untilRunning("web", 1);
  const roles = ["node", "ls", "--format", "{{.Hostname}} {{.Self}} {{.ManagerStatus}}"];
  const rolesThen = await lab.run(...roles);
  const then = new Date().toISOString();
  await lab.run("service", "rm", "web");
  assert.match(await lab.run("diff", "--since", then), /^service web: removed\n.* removed by \S+ on m2\n/m);
  assert.match(await lab.run("info"), /History:\n +Since:/);
  // The election came before m2 joined, so it is in the history that m2 fetches from m1 in the background.
  await eventually(async () => (await lab.run(...roles, "--at", then)) === rolesThen || undefined);

  await lab.kill("m1");
  const { stdout, stderr } = await lab.tsswarm("m2", ["service", "ps", "web", "--no-trunc", "--at", then]);
  assert.match(stdout, new RegExp(`${task?.id} +web.1 .* Running +Running`));
  assert.match(stderr, /^As of .*\nWARNING: this manager cannot reach a leader/);
  assert.equal(await lab.run(...roles, "--at", then), rolesThen);
});
