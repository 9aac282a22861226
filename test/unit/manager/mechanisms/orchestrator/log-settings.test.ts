// Tests which changes of log settings replace tasks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { logWarnings } from "../../../../../manager/lifecycle/services/log-warnings.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { type LogConfig, ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { normalizeCluster, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { logFields } from "../../../../../proto/model/task/log-driver.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const TAG = { driver: "", options: { tag: "web" } };

function change(config: LogConfig): { isReplaced: boolean; warnings: string } {
  const fake = new FakeCluster();
  fake.addNode("n1");
  const cluster = normalizeCluster(Cluster.create({ id: "c1" }));
  fake.commit((tx) => tx.clusters.create(cluster));
  const spec = ServiceSpec.create({ name: "web", task: { container: { image: "web:1" } } });
  fake.createService("s1", normalizeServiceSpec({ ...spec, mode: { $case: "replicated", value: { replicas: 1 } } }));
  fake.settle();
  const [before] = fake.running("s1");
  assert.ok(before !== undefined);
  fake.updateService("s1", (old) => ({
    ...old,
    task: { ...old.task, container: { ...old.task.container, ...logFields(config) } },
  }));
  fake.settle();
  const warnings = logWarnings(fake.view, fake.service("s1").spec).join();
  return { isReplaced: fake.running("s1")[0]?.id !== before.id, warnings };
}

test("a new log option replaces tasks", () => {
  assert.deepEqual(change(TAG), { isReplaced: true, warnings: "" });
});
