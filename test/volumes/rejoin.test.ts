// Tasks return to their plain and replicated volumes when the node leaves the cluster and joins again.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "rejoin", workers: 1 });
const OPTIONS = { plain: "", sized: ",volume-opt=size=128m,volume-opt=replicas=2" };

const fileOf = ({ status }: NormalizedTask): string => `/proc/${status.container?.pid}/root/data/rows`;

test("tasks return to their data on a node that joins again, although its old entry remains", async () => {
  const tasks = new Map<string, NormalizedTask>();
  await lab.run("node", "update", "--availability=pause", "m1");
  for (const [name, options] of Object.entries(OPTIONS)) {
    const flags = ["--constraint=node.labels.fit!=no", `--mount=src=${name},dst=/data${options}`];
    await lab.run("service", "create", "-d", "--name", name, "--stop-grace-period=1s", ...flags, "tsswarm/demo:1");
    const task = await running(lab, name);
    writeFileSync(fileOf(task), name);
    tasks.set(name, task);
  }
  // The manager gets neither a task nor a replica.
  await lab.run("node", "update", "--label-add=fit=no", "--availability=active", "m1");
  const list = ["volume", "ls", "--cluster", "--format", "{{.Status}}"];
  await eventually(async () => (await lab.run(...list)).trim() === "home\nhome" || undefined);
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const address = /\S+:\d+/.exec(await lab.run("swarm", "join-token", "worker"))?.[0] ?? "";
  for (const args of [["leave"], ["join", "--token", token, address]]) {
    const { code, stderr } = await lab.tsswarm("w1", ["swarm", ...args]);
    assert.equal(code, 0, stderr);
  }
  for (const [name, old] of tasks) assert.equal(readFileSync(fileOf(await running(lab, name, old)), "utf8"), name);
});
