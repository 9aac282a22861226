// Webhooks with 0.1.0: they are rejected while a manager runs it, and cover its workers afterwards.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../cluster/support/timeouts.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "alerts", release: "0.1.0", managers: 2, workers: 1 });
const ADD = ["swarm", "update", "--webhook", `http://${mixed.lab.address("w1")}:8080/`];

test("rejects a webhook while a manager runs 0.1.0, and downgrade stays possible", async () => {
  await mixed.upgrade("m2");
  for (const node of ["m1", "m2"]) await assert.rejects(mixed.current(node, ...ADD), /upgrade/);
  // A stopping leader transfers leadership.
  await mixed.takeBack("m1");
  await assert.rejects(mixed.current("m2", ...ADD), /upgrade/);
  await mixed.takeBack("m2");
});

test("a crash loop on a 0.1.0 worker raises an alert, and the 0.1.0 CLI preserves the webhook", async () => {
  for (const node of ["m1", "m2"]) await mixed.upgrade(node);
  await mixed.current("m1", ...ADD);
  await mixed.earlier("m1", "swarm", "update", "--task-history-limit", "4");
  const flags = ["--constraint", "node.hostname==w1", "--restart-delay", "100ms"];
  await mixed.earlier("m1", "service", "create", "-d", ...flags, DEMO, "false");
  await eventually(async () => /connection refused/.exec(await mixed.current("m1", "swarm", "webhook", "ls"))?.[0]);
});
