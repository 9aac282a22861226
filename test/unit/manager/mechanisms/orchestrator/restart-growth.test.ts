// Tests how the restart delay grows while a task keeps failing soon after it starts, and how it resets.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import { RestartPolicy, RestartPolicy_Condition, ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { Task } from "../../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { pullProgress } from "../../../../../proto/model/task/status.ts";
import { type NormalizedTask, normalizeServiceSpec, normalizeTask } from "../../../../../proto/model/objects.ts";
import {
  afterRestart,
  mayRestart,
  restartDelayMaxMs,
  restartDelayMs,
} from "../../../../../manager/mechanisms/orchestrator/restart-policy.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const DOCKERS = RestartPolicy.create({});

function ended(
  ranMs: number | null,
  options: { readonly quickFailures: number; readonly state?: TaskState },
): NormalizedTask {
  const { quickFailures, state = TaskState.FAILED } = options;
  const runningAtMs = ranMs === null ? 0 : 1_000_000;
  const endedAtMs = 1_000_000 + (ranMs ?? 0);
  const whole = Task.create({ id: "t", spec: {}, status: { state }, quickFailures, runningAtMs, endedAtMs });
  return normalizeTask(whole);
}

function countAfter(task: NormalizedTask): number {
  return afterRestart(task, { policy: DOCKERS, now: task.endedAtMs }).quickFailures;
}

test("the first restart waits Docker's five seconds, regardless of jitter", () => {
  assert.equal(restartDelayMs(DOCKERS, { quickFailures: 1, draw: 0.99 }), 5_000);
  assert.equal(restartDelayMs(DOCKERS, { quickFailures: 0, draw: 0.99 }), 5_000);
});

test("each further quick failure doubles the delay up to five minutes", () => {
  const delays = [1, 2, 3, 4, 5, 6, 7, 8, 4_000_000].map((quickFailures) =>
    restartDelayMs(DOCKERS, { quickFailures, draw: 0 }),
  );
  assert.deepEqual(delays, [5_000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000, 300_000]);
});

test("no delay is shorter than the first, longer than the longest, or moved by jitter by more than a quarter", async () => {
  const policies = fc.record({ delayMs: fc.nat(600_000), maxDelayMs: fc.nat(600_000) });
  const draws = fc.double({ min: 0, max: 0.999_999, noNaN: true });
  await fc.assert(
    fc.property(policies, fc.nat(100), draws, (delays, quickFailures, draw) => {
      const policy = RestartPolicy.create(delays);
      const plain = restartDelayMs(policy, { quickFailures, draw: 0 });
      const drawn = restartDelayMs(policy, { quickFailures, draw });
      assert.ok(plain >= delays.delayMs && plain <= restartDelayMaxMs(policy));
      assert.ok(drawn <= plain && drawn >= Math.max(delays.delayMs, Math.floor(plain * 0.75)));
      assert.ok(plain <= restartDelayMs(policy, { quickFailures: quickFailures + 1, draw: 0 }));
    }),
  );
});

test("a failed image pull uses no restart attempt under any policy, and is retried with backoff", () => {
  const { status, ...task } = ended(null, { quickFailures: 3, state: TaskState.REJECTED });
  const policies = [
    { maxAttempts: 1 },
    { maxAttempts: 1, windowMs: 60_000 },
    { condition: RestartPolicy_Condition.NONE },
  ];
  for (const fields of policies) {
    const policy = RestartPolicy.create(fields);
    const pulling = { ...task, restarts: 1, status: { ...status, ...pullProgress({ done: 5, total: 9 }) } };
    assert.equal(mayRestart(pulling, policy), true);
    const after = afterRestart(pulling, { policy, now: 1_000 });
    assert.deepEqual(after, { restarts: 1, restartedAtMs: [], quickFailures: 4 });
    const { windowMs } = policy;
    const made = {
      ...task,
      restarts: 1,
      restartedAtMs: [1],
      status: { ...status, message: "preparing", atMs: windowMs },
    };
    assert.equal(mayRestart(made, policy), false, "its container could not be made");
  }
});

test("a task that never ran or failed soon counts as one more quick failure", () => {
  assert.equal(countAfter(ended(null, { quickFailures: 0 })), 1);
  assert.equal(countAfter(ended(200, { quickFailures: 3 })), 4);
});

test("the failure count resets after a task runs for as long as its delay, and at least ten seconds", () => {
  assert.equal(countAfter(ended(9_999, { quickFailures: 1 })), 2);
  assert.equal(countAfter(ended(10_000, { quickFailures: 1 })), 1);
  assert.equal(countAfter(ended(159_999, { quickFailures: 6 })), 7);
  assert.equal(countAfter(ended(160_000, { quickFailures: 6 })), 1);
});

test("a task that completed leaves no failures to count", () => {
  assert.equal(countAfter(ended(100, { quickFailures: 5, state: TaskState.COMPLETE })), 0);
});

test("attempts run out even if growing delays exceed their window, and reset after a stable run", () => {
  const fake = new FakeCluster();
  fake.addNode("n1");
  const base = normalizeServiceSpec(ServiceSpec.create({ name: "web" }));
  const restart = RestartPolicy.create({ maxAttempts: 5, windowMs: 20_000, delayMs: 1_000 });
  fake.createService("s1", { ...base, task: { ...base.task, restart } });
  const failures = (): number => {
    for (let count = 0; count < 20; count += 1) {
      fake.settle();
      const [task] = fake.running("s1");
      if (task === undefined) return count;
      fake.nowMs += 100;
      fake.report(task, TaskState.FAILED);
    }
    return Infinity;
  };
  assert.equal(failures(), 6);
  fake.updateService("s1", (spec) => ({ ...spec, task: { ...spec.task, forceUpdate: 1 } }));
  fake.settle();
  for (let round = 0; round < 12; round += 1) {
    const [task] = fake.running("s1");
    assert.ok(task, `it is started again the ${round}th time`);
    fake.nowMs += 21_000;
    fake.report(task, TaskState.FAILED);
    fake.settle();
  }
});

test("an unavailable image is retried with backoff, even if the policy restarts at once", () => {
  const fake = new FakeCluster();
  fake.addNode("n1");
  const base = normalizeServiceSpec(ServiceSpec.create({ name: "web" }));
  const restart = RestartPolicy.create({ maxAttempts: 3, delayMs: 0 });
  fake.createService("s1", { ...base, task: { ...base.task, restart } });
  const startedMs = fake.nowMs;
  let tries = 0;
  while (fake.nowMs - startedMs < 600_000) {
    while (fake.run());
    const [task] = fake.wanted("s1");
    assert.ok(task);
    if (task.status.state === TaskState.ASSIGNED) {
      tries += 1;
      const progress = pullProgress();
      const status = {
        ...task.status,
        state: TaskState.REJECTED,
        ...progress,
        error: "pull access denied",
        atMs: fake.nowMs,
      };
      fake.commit((tx) => tx.tasks.update({ ...task, status, endedAtMs: fake.nowMs }));
    }
    fake.nowMs += 1_000;
  }
  assert.ok(tries > 3 && tries < 12, `${tries} tries in ten minutes`);
});
