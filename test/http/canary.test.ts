// Tests traffic canaries with real routers: the share, a promotion, a rollback, a pause and a leader change.

import assert from "node:assert/strict";
import { before, beforeEach, test } from "node:test";
import { pendingCanary } from "../../proto/model/routes/canary.ts";
import { isCompleted } from "../../proto/model/service/update-plan.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";

/** Responds with $RELEASE, which for "bad" comes with status 500. */
const SERVE = `mkdir -p /www/cgi-bin; echo ok >/www/health
printf '#!/bin/sh\\nprintf "Status: 500 Failed\\\\r\\\\n\\\\r\\\\nbad\\\\n"' >/www/cgi-bin/index.cgi; chmod +x /www/cgi-bin/index.cgi
[ $RELEASE = bad ] || echo $RELEASE >/www/index.html
exec busybox httpd -f -p 8080 -h /www`;
const FLAGS = [
  ...["--route=shop.test:8080", "--env=RELEASE=one", "--stop-grace-period=1ms", "--constraint=node.hostname==m3"],
  ...["--update-monitor=0s", "--rollback-monitor=0s", "--health-interval=300ms", "--health-retries=20"],
  "--health-cmd=wget -qO- http://127.0.0.1:8080/health",
];
const BATCH = 200;
const BATCHES_MAX = 1_000;

const lab = await openTestLab({ name: "canary", managers: 3, workers: 0 });
lab.entryNode = "m3";
before(() => lab.run("service", "create", "--name=shop", ...FLAGS, DEMO, "sh", "-c", SERVE));
beforeEach(async () => {
  const { updateStatus } = await lab.control.getService({ ref: "shop" }, { signal: bound() });
  assert.equal(pendingCanary(updateStatus), undefined, "an earlier test left its canary behind");
});

/** Sends one batch of requests, and returns the release of each response. */
async function batch(): Promise<readonly string[]> {
  const url = `http://${lab.address("m3")}/?[1-${BATCH}]`;
  const { code, stdout } = await lab.on("m3", [
    "curl",
    "-s",
    "-m",
    "20",
    "--rate",
    "200/s",
    "-H",
    "Host: shop.test",
    url,
  ]);
  assert.equal(code, 0);
  return stdout.trim().split("\n");
}

/** Sends requests until the command ends. */
async function underTraffic(
  command: Promise<Ran>,
): Promise<Ran & { readonly batches: readonly (readonly string[])[] }> {
  const state = { isRunning: true };
  const ended = command.finally(() => (state.isRunning = false));
  const batches = [];
  while (state.isRunning && batches.length < BATCHES_MAX) batches.push(await batch());
  return { ...(await ended), batches };
}

function release(name: string, duration: string): Promise<Ran> {
  const flags = [`--env-add=RELEASE=${name}`, "--canary-traffic=20%", `--canary-duration=${duration}`];
  return lab.tsswarm("m3", ["service", "update", ...flags, "shop"]);
}

function countOf(responses: readonly string[], name: string): number {
  return responses.filter((each) => each === name).length;
}

async function untilOnly(name: string): Promise<void> {
  await lab.untilRunning("shop", 1);
  await eventually(
    async () => (countOf(await batch(), name) === BATCH ? true : undefined),
    () => `only release ${name} responds`,
  );
}

test("without traffic a canary pauses, and keeps its share until it is rolled back", async () => {
  const { code, stderr } = await release("idle", "2s");
  assert.equal(code, 1);
  assert.match(stderr, /paused because its canary had too little traffic: it got 0 requests in 2s/);
  const count = await eventually(
    async () => (countOf(await batch(), "idle") > 0 ? countOf(await batch(), "idle") : undefined),
    () => "the canary gets requests",
  );
  assert.ok(Math.abs(count - BATCH * 0.2) <= BATCH * 0.05, `${count} of ${BATCH} requests`);
  assert.match((await lab.tsswarm("m3", ["service", "ps", "shop"])).stderr, /^shop: update paused because its canary/);
  await lab.run("service", "rollback", "shop");
  await untilOnly("one");
});

test("a bad release never gets more than its share, and is rolled back early with the numbers", async () => {
  const [old] = await lab.untilRunning("shop", 1);
  const { batches, code, stderr } = await underTraffic(release("bad", "40s"));
  assert.equal(code, 1);
  const reason = /rolled back because its canary failed \d+ of \d+ requests \(100%\), against 0 of \d+ requests/;
  assert.match(stderr, reason);
  for (const responses of batches) {
    assert.ok(countOf(responses, "bad") <= BATCH * 0.25, `${countOf(responses, "bad")} of ${BATCH} requests`);
    assert.equal(countOf(responses, "bad") + countOf(responses, "one"), BATCH);
  }
  assert.match(await lab.run("why", "shop"), reason);
  await untilOnly("one");
  assert.equal((await lab.untilRunning("shop", 1))[0]?.id, old?.id);
});

test("a good release is promoted without losing a request, although the service has one replica", async () => {
  const { batches, code, stderr, stdout } = await underTraffic(release("two", "12s"));
  assert.equal(code, 0, stderr);
  assert.match(stdout, /the canary was promoted: it failed 0 of \d+ requests/);
  assert.deepEqual([...new Set(batches.flat())].sort(), ["one", "two"]);
  await untilOnly("two");
});

test("a new leader takes over a canary and judges it", async () => {
  const leader = (await lab.run("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")).match(
    /(\w+) Leader/,
  )?.[1];
  assert.equal(leader, "m1");
  const command = release("three", "12s");
  await lab.untilRunning("shop", 2);
  await lab.kill("m1");
  const { batches, code, stderr, stdout } = await underTraffic(command);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /the canary was promoted: it failed 0 of \d+ requests/);
  assert.deepEqual([...new Set(batches.flat())].sort(), ["three", "two"]);
  assert.ok(isCompleted((await lab.control.getService({ ref: "shop" }, { signal: bound() })).updateStatus));
});
