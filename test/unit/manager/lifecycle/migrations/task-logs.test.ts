// Tests that an upgrade replaces no task that only lacks the log settings which its release dropped.

import assert from "node:assert/strict";
import { test } from "node:test";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { TASK_LOGS } from "../../../../../manager/lifecycle/migrations/task-logs.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { type LogConfig, ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { normalizeCluster, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { logFields } from "../../../../../proto/model/task/log-driver.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const TAG = { driver: "", options: { tag: "web" } };
const JOURNALD = { driver: "journald", options: {} };
const IN_STACK = { [STACK_LABEL]: "app" };

function setLog(fake: FakeCluster, config: LogConfig): void {
  fake.updateService("s1", (old) => ({
    ...old,
    task: { ...old.task, container: { ...old.task.container, ...logFields(config) } },
  }));
}

/** Upgrades a cluster whose service got these settings after its task was created. */
async function upgrade(configs: readonly LogConfig[], labels = {}) {
  const fake = new FakeCluster();
  fake.addNode("n1");
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", needsLevel: 3 }))));
  const spec = ServiceSpec.create({ name: "web", task: { container: { image: "web:1", labels } } });
  fake.createService("s1", normalizeServiceSpec({ ...spec, mode: { $case: "replicated", value: { replicas: 1 } } }));
  fake.settle();
  const task = fake.running("s1")[0] ?? assert.fail();
  fake.commit((tx) => tx.tasks.update({ ...task, defaultLog: undefined }));
  for (const config of configs) setLog(fake, config);
  await migrateState(fake.store, [TASK_LOGS]);
  const outcome = () => {
    fake.newLeader();
    fake.settle();
    const listed = [...(TASK_LOGS.oldBehavior?.(fake.view) ?? [])].map(({ id }) => id);
    return { isKept: fake.running("s1")[0]?.id === task.id, listed };
  };
  return { fake, outcome };
}

test("a task without its service's log settings keeps running, and is listed until it is replaced", async () => {
  for (const { fake, outcome } of [await upgrade([TAG]), await upgrade([JOURNALD], IN_STACK)]) {
    assert.deepEqual(outcome(), { isKept: true, listed: ["old-log-settings/web"] });
    setLog(fake, { driver: "syslog", options: {} });
    assert.deepEqual(outcome(), { isKept: false, listed: [] });
  }
});

test("a deliberate change of the log settings is carried out, before the upgrade or after it", async () => {
  const later = await upgrade([]);
  assert.deepEqual(later.outcome(), { isKept: true, listed: [] });
  setLog(later.fake, TAG);
  for (const { outcome } of [later, await upgrade([JOURNALD]), await upgrade([JOURNALD, TAG], IN_STACK)])
    assert.deepEqual(outcome(), { isKept: false, listed: [] });
});
