// Routed tasks that listen late or never, without health checks: in updates, deploys, drains and starts from zero, and
// while daemons restart.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { ON_HOSTNAME, QUICK, fetchRoute, serving } from "../cluster/support/routed-ports.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "late", workers: 1, heartbeatPeriodMs: 60_000 });
const WRONG_PORT = /port 4000 refuses connections: the task listens on \S+:3000; .* correct the route's port/;

async function create(name: string, ...words: readonly string[]): Promise<void> {
  await lab.run("service", "create", `--name=${name}`, `--route=${name}.test:3000`, ...QUICK, ...words);
}

async function assertServed(name: string): Promise<void> {
  for (const node of ["m1", "w1"]) assert.equal(await fetchRoute(lab, { node, name }), "hello\n");
}

async function assertRefused(words: readonly string[], reason = WRONG_PORT): Promise<void> {
  const { code, stderr } = await lab.tsswarm("m1", words);
  assert.equal(code, 1, stderr);
  assert.match(stderr, reason);
}

test("a request to a stopped service is held until its program listens", async () => {
  await create("idle", "--autoscale=min=0,max=1,idle=1s", ...serving("3000", "sleep 4"));
  await lab.untilRunning("idle", 0);
  await assertServed("idle");
  await lab.remove("idle");
});

test("create, scale and deploy fail if one routed port stays closed", async () => {
  const flags = ["--route=typo.test:3000", "--route=typo.test/api:4000", "--update-progress-deadline=1s", ...QUICK];
  await assertRefused(["service", "create", "--name=typo", ...flags, ...serving("3000")]);
  // The failed command has removed its service.
  await lab.run("service", "create", "--detach", "--name=typo", ...flags, ...serving("3000"));
  await assertRefused(["service", "scale", "typo=2"]);
  assert.match(await lab.run("service", "ps", "--no-trunc", "typo"), WRONG_PORT);
  await lab.run("service", "update", "--route-rm=typo.test/api", "--update-progress-deadline=10m", "typo");
  await assertServed("typo");
  await lab.remove("typo");
  const web = { image: "tsswarm/demo:1", stop_signal: "SIGKILL", "x-tsswarm": { routes: ["typo.test:4000"] } };
  const file = `${lab.scratch}/stack.yml`;
  await writeFile(file, JSON.stringify({ services: { web } }));
  await assertRefused(["stack", "deploy", "--timeout=15s", "-c", file, "typo"], /port 4000 refuses .*:80/);
});

test("an update to a wrong port is rolled back, and the old task keeps serving", async () => {
  await create("shop", "--update-order=start-first", ...serving("3000"));
  const [before] = await lab.untilRunning("shop", 1);
  const flags = ["--update-failure-action=rollback", "--update-progress-deadline=15s"];
  await assertRefused(["service", "update", "--route-add=shop.test:4000", ...flags, "shop"]);
  assert.equal((await lab.untilRunning("shop", 1))[0]?.id, before?.id);
  await assertServed("shop");
  await lab.remove("shop");
});

test("a slow program on its hostname, in a user namespace, survives a drain and a daemon restart", async () => {
  await create("slow", "--userns=private", ...serving(ON_HOSTNAME, "sleep 4"));
  const [first] = await lab.untilRunning("slow", 1);
  await lab.run("node", "drain", "--wait", first?.nodeId ?? "");
  await assertServed("slow");
  const [moved] = await lab.untilRunning("slow", 1);
  for (const node of ["w1", "m1"]) {
    await lab.kill(node);
    await assertServed("slow");
    await lab.start(node);
  }
  await assertServed("slow");

  const stop = ["exec", "slow.1", "sh", "-c", "kill $(cat /tmp/pid)"];
  await eventually(async () => (await lab.tsswarm("m1", stop)).code === 0 || undefined);
  const reason = /port 3000 refuses connections: the task listens on no port/;
  await eventually(async () => reason.test(await lab.run("why", "slow")) || undefined);
  await assertRefused(["service", "update", "--route-add=also.test:3000", "slow"], reason);
  assert.equal((await lab.untilRunning("slow", 1))[0]?.id, moved?.id);
});
