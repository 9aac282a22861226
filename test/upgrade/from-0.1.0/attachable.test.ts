// Standalone containers on an attachable network, with managers and workers of 0.1.0, which does not support them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { NetworkContainers, hostnameIn } from "../../cluster/support/network-containers.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "attach", release: "0.1.0", managers: 1, workers: 1 });
const { lab } = mixed;

test("a 0.1.0 manager serves this CLI's network commands, and a container is rejected with the reason", async () => {
  await lab.run("network", "create", "--attachable", "app");
  assert.equal(await lab.run("network", "ls", "-f", "type=custom", "--format", "{{.Name}}"), "app\n");
  await mixed.replace("w1", "current");
  await assert.rejects(new NetworkContainers(lab, "w1").run("early", { on: { app: {} } }), /does not know this call/);
  await mixed.replace("w1", "earlier");
});

test("a task on a 0.1.0 worker and a container on a newer node find each other", async () => {
  await mixed.upgrade("m1");
  await lab.create("web", "--network", "app", "--hostname", "web", "--constraint", "node.role==worker", DEMO);
  await lab.untilRunning("web", 1);
  const manager = new NetworkContainers(lab, "m1");
  await manager.run("tool", { on: { app: {} } });
  await manager.reaches("tool", { web: "web" });
  assert.equal(hostnameIn(await lab.run("exec", "web.1", "wget", "-qO-", "http://tool/")), "tool");
});
