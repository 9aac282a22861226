// Tests which changes of log settings replace tasks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { logWarnings, omittedLogWarnings } from "../../../../manager/control/services/log-warnings.ts";
import { Cluster } from "../../../../proto/gen/objects.ts";
import { type LogConfig, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { LOG_CONFIG } from "../../../../proto/model/features.ts";
import { normalizeCluster, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { logFields } from "../../../../proto/model/task/log-driver.ts";
import { FakeCluster } from "../../../support/clusters/fake-cluster.ts";

const TAG = { driver: "", options: { tag: "web" } };
const JOURNALD = { driver: "journald", options: {} };

function change(config: LogConfig): { isReplaced: boolean; warnings: string } {
  const fake = new FakeCluster();
  fake.addNode("n1");
  const cluster = normalizeCluster(Cluster.create({ id: "c1", needsLevel: LOG_CONFIG.level }));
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

test("until every manager is upgraded, nodes get no JSON logs and new settings are omitted with a warning", () => {
  const fake = new FakeCluster();
  let rejection: string | undefined = "a manager is too old";
  fake.store.attach(fake.proposer, { rejection: () => rejection });
  const spec = ServiceSpec.create({ name: "web", task: { container: { image: "web:1", ...logFields(JOURNALD) } } });
  fake.createService("s1", normalizeServiceSpec(spec));
  assert.match(omittedLogWarnings({ spec }, fake.service("s1")).join(), /not stored: upgrade all managers/);
  assert.equal(fake.store.supports(LOG_CONFIG), false);
  rejection = undefined;
  assert.equal(fake.store.supports(LOG_CONFIG), true);
});

test("a new log option replaces tasks", () => {
  assert.deepEqual(change(TAG), { isReplaced: true, warnings: "" });
});
