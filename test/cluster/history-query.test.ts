// Real managers are asked about the past: a follower right after a change, and the last one that is left.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "past", managers: 2, workers: 0 });

test("a follower tells what was just done, and still does when the quorum is lost", async () => {
  lab.door = "m2";
  await lab.create("web", "tsswarm/demo:1");
  const [task] = await lab.untilRunning("web", 1);
  const roles = ["node", "ls", "--format", "{{.Hostname}} {{.Self}} {{.ManagerStatus}}"];
  const rolesThen = await lab.run(...roles);
  const then = new Date().toISOString();
  await lab.run("service", "rm", "web");
  assert.match(await lab.run("diff", "--since", then), /^service web: removed\n.* removed by \S+ on m2\n/m);
  assert.match(await lab.run("info"), /History:\n +Since:/);

  await lab.kill("m1");
  const { stdout, stderr } = await lab.tsswarm("m2", ["service", "ps", "web", "--no-trunc", "--at", then]);
  assert.match(stdout, new RegExp(`${task?.id} +web.1 .* Running +Running`));
  assert.match(stderr, /^As of .*\nWARNING: this manager cannot reach a leader/);
  assert.equal(await lab.run(...roles, "--at", then), rolesThen);
});
