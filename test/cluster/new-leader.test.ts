// Routing before a new leader has heard from a node: its tasks keep receiving connections unless its host is down.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./support/timeouts.ts";
import { DEMO } from "./support/network-probes.ts";
import { savedTableLeadsTo } from "./support/saved-table.ts";
import { openTestLab } from "./support/test-lab.ts";

// Nodes stay unknown for longer than the tests may take.
const lab = await openTestLab({ name: "newl", managers: 3, workers: 1, heartbeatPeriodMs: 60_000 });
const PORTS = { m1: 8081, m2: 8082, w1: 8083 };

async function serveOn(node: keyof typeof PORTS): Promise<() => boolean> {
  await lab.create(node, "--constraint", `node.hostname==${node}`, "-p", `${PORTS[node]}:80`, DEMO);
  const tasks = await lab.untilRunning(node, 1);
  const isLedTo = (): boolean => savedTableLeadsTo(lab.lab, "m2", tasks);
  await eventually(() => isLedTo() || undefined);
  return isLedTo;
}

async function assertUnknown(node: string): Promise<void> {
  const { stdout } = await lab.tsswarm("m2", ["node", "ls", "--format", "{{.Hostname}} {{.Status}}"]);
  assert.ok(stdout.includes(`${node} Unknown`), stdout);
}

const leadsToM1 = await serveOn("m1");
const leadsToW1 = await serveOn("w1");

test("tasks keep serving on nodes that have not registered with the new leader", async () => {
  await lab.kill("w1");
  await lab.kill("m1");
  lab.entryNode = "m2";
  await eventually(async () => (await lab.tsswarm("m2", ["node", "ls"])).stdout.includes("Unknown") || undefined);
  // Once this service is reachable, m2 has the new leader's table.
  await serveOn("m2");
  for (const node of ["m1", "w1"] as const) {
    await assertUnknown(node);
    assert.ok(await lab.http("m3", `http://${lab.address("m2")}:${PORTS[node]}/`), node);
  }
});

test("tasks on an unresponsive host stop receiving connections long before the node is marked down", async () => {
  await lab.cut("m1", "both");
  await eventually(() => !leadsToM1() || undefined);
  await assertUnknown("m1");
  assert.ok(leadsToW1());
});
