// Compares predictions with the loss of two zones, one after the other.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Outages, outcomes } from "./support/whatif.ts";

const lab = await openTestLab({ name: "wiquo", managers: 3, workers: 1, heartbeatPeriodMs: 2_000 });
const outages = new Outages(lab);
lab.entryNode = "m3";

async function acceptsWrites(): Promise<boolean> {
  return (await lab.tsswarm("m3", ["node", "update", `--label-add=at=${Date.now()}`, "m3"])).code === 0;
}

test("the cluster survives the leader's zone", async () => {
  for (const [node, zone] of Object.entries({ m1: "a", w1: "a", m2: "b", m3: "c" }))
    await lab.run("node", "update", `--label-add=zone=${zone}`, node);
  await outages.start("web", 4, `--replicas=4 ${DEMO}`);
  assert.deepEqual(outcomes(await outages.cut("node.labels.zone==a", ["m1", "w1"])), [
    "degraded quorum",
    "recovers service web",
  ]);
  assert.equal(await acceptsWrites(), true);
});

test("a second zone takes the quorum, as its drain plan warns, and only the survivors run", async () => {
  const { stderr } = await lab.tsswarm("m3", ["node", "drain", "--plan", "m2"]);
  assert.match(stderr, /stop m2, the cluster loses its quorum: 1 of 3 managers/);
  assert.deepEqual(outcomes(await outages.cut("node.labels.zone==b", ["m2"])), ["degraded service web", "lost quorum"]);
  assert.equal(await acceptsWrites(), false);
});
