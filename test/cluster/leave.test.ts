// No request is lost when a healthy worker leaves, however long its tasks take to stop.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "leave", workers: 2 });
const DEMO = "tsswarm/demo:1";

test("published ports of other nodes answer while a node leaves with a task that stops slowly", async () => {
  await lab.create("web", "--mode", "global", "--publish", "8080:80", DEMO);
  const stubborn = "trap '' TERM; while :; do sleep 1; done";
  await lab.create("slow", "--mode", "global", "--stop-grace-period", "5s", DEMO, "sh", "-c", stubborn);
  await lab.untilRunning("web", 3);
  await lab.untilRunning("slow", 3);
  let left = false;
  const leaving = lab.tsswarm("w1", ["swarm", "leave"]).then((ran) => {
    left = true;
    return ran;
  });
  let answered = 0;
  while (!left) {
    assert.notEqual(await lab.http("m1", "http://127.0.0.1:8080/"), undefined, `after ${answered} answers`);
    answered += 1;
  }
  const { code, stderr } = await leaving;
  assert.equal(code, 0, stderr);
  assert.ok(answered > 3, `${answered} requests were made meanwhile`);
});
