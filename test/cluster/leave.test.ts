// No request is lost when a healthy worker leaves, however long its tasks take to stop, and a leave always finishes.

import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";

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

test("a leave outlasts its client and its daemon, and lets a task finish", async () => {
  const script = "trap 'touch /out/stopping' TERM; until [ -e /out/go ]; do sleep 0.2; done; touch /out/finished";
  const flags = [
    "--constraint=node.hostname==w2",
    "--stop-grace-period=1h",
    `--mount=type=bind,src=${lab.scratch},dst=/out`,
  ];
  await lab.create("db", ...flags, DEMO, "sh", "-c", script);
  await lab.untilRunning("db", 1);
  const info = (): Promise<string> => lab.tsswarm("w2", ["info"]).then(({ stderr, stdout }) => stdout + stderr);
  const interrupt = new AbortController();
  const leaving = lab.tsswarm("w2", ["swarm", "leave"], { signal: interrupt.signal });
  await eventually(() => existsSync(`${lab.scratch}/stopping`) || undefined);
  interrupt.abort();
  assert.match((await leaving).stderr, /continues to leave/);
  assert.match(await info(), /is leaving/);
  await lab.stop("w2");
  await lab.start("w2");
  await lab.kill("w2");
  await lab.start("w2");
  assert.match(await info(), /is leaving/);
  writeFileSync(`${lab.scratch}/go`, "");
  await eventually(async () => /Swarm: +inactive/.test(await info()) || undefined);
  assert.ok(existsSync(`${lab.scratch}/finished`));
  assert.match(await lab.run("node", "inspect", "w2"), /has left the cluster/);
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const joined = await lab.tsswarm("w2", ["swarm", "join", "--token", token, lab.address("m1")]);
  assert.equal(joined.code, 0, joined.stderr);
});
