// Compares the prediction for a full cluster with the loss of its worker.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Outages, outcomes } from "./support/whatif.ts";

const lab = await openTestLab({ name: "wicap", workers: 1, heartbeatPeriodMs: 2_000 });
const outages = new Outages(lab);

test("the tasks that were predicted to fit are replaced, and no others", async () => {
  const bytes = await lab.until((view) => view.node("m1")?.description.resources?.memoryBytes);
  await Promise.all([
    outages.start("large", 4, `--replicas=4 --reserve-memory=${Math.floor(bytes * 0.3)} ${DEMO}`),
    outages.start("small", 2, `--replicas=2 ${DEMO}`),
    outages.start("pinned", 1, `--constraint=node.hostname==w1 ${DEMO}`),
    outages.start("spared", 1, `--constraint=node.hostname==m1 ${DEMO}`),
  ]);
  assert.deepEqual(outcomes(await outages.cut("w1")), [
    "degraded capacity large",
    "degraded service large",
    "lost service pinned",
    "recovers service small",
  ]);
  assert.match(await lab.run("service", "ps", "--no-trunc", "large"), /insufficient resources/);
});
