// A task is stopped only after its open requests have finished, whatever stops it, and also across a change of leader.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { isAlive } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { statusOf, untilServed } from "./support/route-probes.ts";

const lab = await openTestLab({ name: "drain", managers: 3, workers: 0, heartbeatPeriodMs: 60_000 });
/** A task that is killed finishes no request by itself. */
const KILLED = ["--stop-signal=SIGKILL", "--constraint=node.hostname==m3"];
/** An established connection to port 80, as /proc/net/tcp6 lists it. */
const CONNECTED = /^ *\d+: \w+:0050 \w+:\w+ 01 /m;

interface Stop {
  readonly name: string;
  readonly stop: () => Promise<unknown>;
  readonly sleepMs?: number;
  readonly options?: string;
}

/** Stops a service's only task while m2's router has a slow request open to it. Returns the request's status. */
async function statusAcross({ name, options = "", sleepMs = 4_000, stop }: Stop): Promise<string> {
  const host = `${name}.test`;
  await lab.create(name, ...KILLED, `--route=host=${host},port=80${options}`, DEMO);
  const [task = assert.fail("no task")] = await lab.untilRunning(name, 1);
  await untilServed(lab);
  const status = statusOf(lab, { node: "m2", host, path: `/sleep?ms=${sleepMs}` });
  await eventually(
    () => CONNECTED.test(readFileSync(`/proc/${task.status.container?.pid}/net/tcp6`, "utf8")) || undefined,
  );
  await stop();
  await eventually(() => !isAlive(task) || undefined);
  return status;
}

test("an update, a scale-down and a removal wait for a slow request", async () => {
  const statuses = await Promise.all([
    statusAcross({ name: "updated", stop: () => lab.run("service", "update", "-d", "--force", "updated") }),
    statusAcross({ name: "scaled", stop: () => lab.run("service", "scale", "-d", "scaled=0") }),
    statusAcross({ name: "removed", stop: () => lab.run("service", "rm", "removed") }),
  ]);
  assert.deepEqual(statuses, ["200", "200", "200"]);
  await lab.remove("updated", "scaled");
});

test("a stop-first update of a single replica holds requests instead of failing them", async () => {
  const flags = ["--route=single.test:80", "--health-cmd=sleep 1", "--health-interval=100ms", "--update-monitor=1ms"];
  await lab.run("service", "create", "--name=single", ...flags, DEMO);
  const update = { isDone: false };
  const updated = lab.run("service", "update", "--force", "single").finally(() => (update.isDone = true));
  const statuses = new Set<string>();
  while (!update.isDone) statuses.add(await statusOf(lab, { node: "m2", host: "single.test" }));
  await updated;
  assert.deepEqual([...statuses], ["200"]);
  await lab.remove("single");
});

test("removing the last route waits too", async () => {
  assert.equal(await statusAcross({ name: "last", stop: () => lab.run("service", "rm", "last") }), "200");
});

test("the wait ends at the route's drain timeout", async () => {
  const stop = (): Promise<string> => lab.run("service", "rm", "bounded");
  assert.notEqual(await statusAcross({ name: "bounded", options: ",drain-timeout=1s", sleepMs: 50_000, stop }), "200");
});

test("the wait continues with a new leader", async () => {
  const stop = async (): Promise<void> => {
    await lab.run("service", "scale", "-d", "moved=0");
    await lab.kill("m1");
    await lab.start("m1");
  };
  assert.equal(await statusAcross({ name: "moved", sleepMs: 10_000, stop }), "200");
});

test("a node drain and a host shutdown wait for a slow request", async () => {
  const drain = (): Promise<string> => lab.run("node", "drain", "--force", "m3");
  assert.equal(await statusAcross({ name: "drained", stop: drain }), "200");
  await lab.remove("drained");
  await lab.run("node", "update", "--availability=active", "m3");
  const shutDown = async (): Promise<void> => assert.equal((await lab.tsswarm("m3", ["system", "shutdown"])).code, 0);
  assert.equal(await statusAcross({ name: "off", stop: shutDown }), "200");
});
