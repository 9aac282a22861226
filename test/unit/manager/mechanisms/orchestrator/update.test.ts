// Tests updates case by case: order, delay, monitoring, failure actions, canaries and rollback.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type UpdateStatus, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  RestartPolicy,
  RestartPolicy_Condition,
  ServiceSpec,
  UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeServiceSpec,
} from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { pullProgress, LOST_CONTAINER } from "../../../../../proto/model/task/status.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const { START_FIRST } = UpdateConfig_Order;
const { CONTINUE, ROLLBACK } = UpdateConfig_FailureAction;

interface Asked {
  readonly replicas?: number;
  readonly nodes?: number;
  readonly update?: Partial<UpdateConfig>;
  readonly rollback?: Partial<UpdateConfig>;
  readonly restart?: RestartPolicy_Condition;
}

/** A service at web:1, all its replicas running. */
function web({ replicas = 4, nodes = 3, update = {}, rollback = {}, restart }: Asked = {}): FakeCluster {
  const fake = new FakeCluster();
  for (let node = 1; node <= nodes; node += 1) fake.addNode(`n${node}`);
  const base = normalizeServiceSpec({
    ...ServiceSpec.create({ name: "web" }),
    mode: { $case: "replicated", value: { replicas } },
    update: { ...UpdateConfig.create(), monitorMs: 0, ...update },
    rollback: { ...UpdateConfig.create(), monitorMs: 0, ...rollback },
  });
  const policy = { ...RestartPolicy.create(), condition: restart ?? RestartPolicy_Condition.ANY };
  fake.createService("s1", image("web:1")({ ...base, task: { ...base.task, restart: policy } }));
  fake.settle();
  return fake;
}

function image(name: string): (spec: NormalizedServiceSpec) => NormalizedServiceSpec {
  return (before) => ({ ...before, task: { ...before.task, container: { ...before.task.container, image: name } } });
}

function status(fake: FakeCluster): UpdateStatus {
  const { updateStatus } = fake.service("s1");
  assert.ok(updateStatus !== undefined);
  return updateStatus;
}

function imageOf(task: NormalizedTask): string {
  return task.spec.container.image;
}

function images(fake: FakeCluster): readonly string[] {
  return fake.running("s1").map(imageOf).sort();
}

/** Runs until nothing changes at the current time, rejecting tasks of the `bad` image as they start. */
function play(fake: FakeCluster, bad: string): void {
  for (let round = 0; round < 500; round += 1) {
    for (const task of fake.wanted("s1"))
      if (imageOf(task) === bad && task.status.state >= TaskState.ASSIGNED && !isTerminal(task.status.state))
        fake.report(task, TaskState.REJECTED, `No such image: ${bad}`);
    if (!fake.run() && !fake.step()) return;
  }
  assert.fail("it does not come to rest");
}

test("parallelism limits the slots in progress, and 0 means all", () => {
  for (const [parallelism, atOnce] of [
    [1, 1],
    [3, 3],
    [0, 7],
  ] as const) {
    const fake = web({ replicas: 7, update: { parallelism } });
    fake.updateService("s1", image("web:2"));
    let most = 0;
    fake.afterRun = () => {
      most = Math.max(most, 7 - fake.running("s1").length);
    };
    fake.settle();
    assert.equal(most, atOnce);
    assert.equal(status(fake).message, "update completed");
    assert.deepEqual(new Set(images(fake)), new Set(["web:2"]));
  }
});

test("each update worker waits for the delay after its slot is running", () => {
  const fake = web({ replicas: 4, update: { parallelism: 2, delayMs: 10_000 } });
  const startedMs = fake.nowMs;
  fake.updateService("s1", image("web:2"));
  fake.settle();
  assert.equal(fake.nowMs - startedMs, 10_000, "one delay between two batches of two, none after the last");
  assert.equal(status(fake).state, UpdateStatus_State.COMPLETED);
});

test("an update is complete when the last new task has run for the monitoring time", () => {
  const fake = web({ replicas: 3, update: { monitorMs: 5_000 } });
  const startedMs = fake.nowMs;
  fake.updateService("s1", image("web:2"));
  play(fake, "none");
  fake.nowMs += 5_000;
  play(fake, "none");
  assert.equal(images(fake).join(" "), "web:2 web:2 web:2", "only the first new task is waited for");
  assert.equal(status(fake).state, UpdateStatus_State.UPDATING);
  fake.newLeader();
  fake.settle();
  assert.equal(fake.nowMs - startedMs, 10_000);
  assert.equal(status(fake).state, UpdateStatus_State.COMPLETED);
});

test("start-first never has fewer tasks running than replicas", () => {
  const fake = web({ replicas: 3, update: { order: START_FIRST } });
  fake.updateService("s1", image("web:2"));
  fake.afterRun = () => assert.ok(fake.running("s1").length >= 3);
  fake.settle();
  assert.equal(images(fake).join(" "), "web:2 web:2 web:2");
  assert.equal(fake.wanted("s1").length, 3);
});

test("a task that fails before it runs pauses the update with Docker's message", () => {
  const fake = web();
  fake.updateService("s1", image("web:2"));
  play(fake, "web:2");
  const failed = fake.tasksOf("s1").find((task) => imageOf(task) === "web:2");
  assert.equal(status(fake).state, UpdateStatus_State.PAUSED);
  assert.equal(
    status(fake).message,
    `update paused due to failure or early termination of task ${failed?.id ?? ""}: No such image: web:2`,
  );
  assert.deepEqual(status(fake).failedSlots, ["1"]);
  assert.equal(images(fake).join(" "), "web:1 web:1 web:1 web:1", "no task was stopped for it");
});

test("a task that ends within the monitoring time fails the update, one that ends later does not", () => {
  for (const [ranMs, state] of [
    [5_000, UpdateStatus_State.PAUSED],
    [5_001, UpdateStatus_State.COMPLETED],
  ] as const) {
    const fake = web({ replicas: 1, update: { monitorMs: 5_000 } });
    fake.updateService("s1", image("web:2"));
    play(fake, "none");
    const [fresh] = fake.running("s1");
    assert.ok(fresh);
    fake.nowMs += ranMs;
    fake.report(fresh, TaskState.FAILED, "exit 1");
    fake.newLeader();
    fake.settle();
    assert.equal(status(fake).state, state);
  }
});

/** Waits until a task of web:2 has this state, and fails it with the error. */
function failNewTask(fake: FakeCluster, state: TaskState, error: string): void {
  for (let round = 0; round < 500; round += 1) {
    const task = fake.wanted("s1").find((each) => imageOf(each) === "web:2" && each.status.state === state);
    if (task !== undefined) {
      fake.report(task, TaskState.FAILED, error, error === LOST_CONTAINER ? because("container-lost") : undefined);
      return;
    }
    if (!fake.run() && !fake.step()) fake.nowMs += 1_000;
  }
  assert.fail("no new task reaches that state");
}

test("a container that is lost in a power cut does not fail the update, and its replacement is monitored", () => {
  for (const order of [START_FIRST, UpdateConfig_Order.STOP_FIRST])
    for (const state of [TaskState.ASSIGNED, TaskState.RUNNING])
      for (const [errors, outcome, runs] of [
        [[LOST_CONTAINER], UpdateStatus_State.COMPLETED, "web:2"],
        [[LOST_CONTAINER, "exit 1"], UpdateStatus_State.ROLLBACK_COMPLETED, "web:1"],
        [[LOST_CONTAINER, LOST_CONTAINER], UpdateStatus_State.ROLLBACK_COMPLETED, "web:1"],
      ] as const) {
        const fake = web({ replicas: 1, update: { order, monitorMs: 5_000, failureAction: ROLLBACK } });
        fake.updateService("s1", image("web:2"));
        for (const error of errors) failNewTask(fake, state, error);
        fake.newLeader();
        fake.settle();
        assert.deepEqual([status(fake).state, images(fake)], [outcome, [runs]], `${order} ${state} ${errors.join()}`);
      }
});

test("a lost container that the restart policy does not replace fails the update", () => {
  const fake = web({ replicas: 1, update: { monitorMs: 5_000 }, restart: RestartPolicy_Condition.NONE });
  fake.updateService("s1", image("web:2"));
  failNewTask(fake, TaskState.RUNNING, LOST_CONTAINER);
  fake.settle();
  assert.equal(status(fake).state, UpdateStatus_State.PAUSED);
});

test("a task that was told to stop does not count as a failure", () => {
  const fake = web({ replicas: 3, update: { monitorMs: 60_000 } });
  fake.updateService("s1", image("web:2"));
  for (let step = 0; step < 12; step += 1) if (!fake.run()) fake.step();
  fake.updateService("s1", image("web:3"));
  fake.scale("s1", 2);
  fake.settle();
  assert.equal(status(fake).message, "update completed");
  assert.equal(images(fake).join(" "), "web:3 web:3");
});

test("tolerates failures up to the configured ratio of all slots", () => {
  for (const [maxFailureRatio, state] of [
    [0.25, UpdateStatus_State.COMPLETED],
    [0.24, UpdateStatus_State.PAUSED],
  ] as const) {
    const fake = web({ replicas: 4, update: { maxFailureRatio } });
    fake.updateService("s1", image("web:2"));
    for (let step = 0; step < 100; step += 1) {
      const [first] = fake.wanted("s1").filter(({ slot, spec }) => slot === 1 && spec.container.image === "web:2");
      if (first?.status.state === TaskState.STARTING && first.restarts === 0) fake.report(first, TaskState.FAILED);
      if (!fake.run()) fake.step();
    }
    fake.settle();
    assert.equal(status(fake).state, state);
    assert.deepEqual(status(fake).failedSlots, ["1"]);
  }
});

test("with the action continue every slot is tried once and the update ends", () => {
  for (const order of Object.values(UpdateConfig_Order)) {
    const fake = web({ update: { failureAction: CONTINUE, order }, restart: RestartPolicy_Condition.NONE });
    fake.updateService("s1", image("web:2"));
    play(fake, "web:2");
    assert.equal(status(fake).state, UpdateStatus_State.COMPLETED);
    assert.deepEqual(status(fake).failedSlots, ["1", "2", "3", "4"]);
    assert.equal(fake.tasksOf("s1").filter((task) => imageOf(task) === "web:2").length, 4);
    assert.equal(fake.running("s1").length, 4, "what ran is left");
  }
});

test("an automatic rollback restores the previous spec, keeps tasks that still run it, and is a revision", () => {
  const fake = web({ update: { failureAction: ROLLBACK } });
  const before = new Map(fake.running("s1").map((task) => [task.slot, task.id]));
  fake.updateService("s1", image("web:2"));
  const words: string[] = [];
  fake.afterRun = () => {
    const { message, state } = status(fake);
    if (words.at(-1) !== `${state} ${message}`) words.push(`${state} ${message}`);
  };
  play(fake, "web:2");
  fake.settle();
  const failed = fake.tasksOf("s1").find((task) => imageOf(task) === "web:2");
  assert.deepEqual(words, [
    `${UpdateStatus_State.UPDATING} update in progress`,
    `${UpdateStatus_State.ROLLBACK_STARTED} update rolled back due to failure or early termination of task ${failed?.id ?? ""}: No such image: web:2`,
    `${UpdateStatus_State.ROLLBACK_COMPLETED} rollback completed`,
  ]);
  assert.match(status(fake).reason, /^update rolled back due to /, "the reason outlives the message");
  const { previousSpec, revision, spec } = fake.service("s1");
  assert.equal(spec.task.container.image, "web:1");
  assert.equal(previousSpec, undefined, "nobody goes forth to what failed by going back once more");
  assert.equal(images(fake).join(" "), "web:1 web:1 web:1 web:1");
  for (const task of fake.running("s1")) assert.equal(task.id, before.get(task.slot));
  const [written] = fake.view.revisions.byService("s1");
  assert.deepEqual([written?.number, written?.action, written?.author], [revision, "automatic rollback", "tsswarm"]);
});

test("a rollback never rolls back: one that fails is paused", () => {
  const fake = web({ update: { failureAction: ROLLBACK }, rollback: { failureAction: ROLLBACK } });
  fake.updateService("s1", image("web:2"));
  // The previously good image now fails too.
  for (let round = 0; round < 200; round += 1) {
    for (const task of fake.wanted("s1"))
      if (task.status.state === TaskState.STARTING) fake.report(task, TaskState.FAILED, "exit 1");
    if (!fake.run() && !fake.step()) fake.nowMs += 1_000;
  }
  assert.equal(status(fake).state, UpdateStatus_State.ROLLBACK_PAUSED);
  assert.match(status(fake).message, /^rollback paused due to failure or early termination of task task\d+: exit 1$/);
  assert.equal(fake.running("s1").length, 3, "the others were never touched");
});

test("without a previous spec, a failure that calls for a rollback pauses and reports why", () => {
  const fake = web({ update: { failureAction: ROLLBACK } });
  fake.updateService("s1", image("web:2"));
  fake.commit((tx) => tx.services.update({ ...fake.service("s1"), previousSpec: undefined }));
  play(fake, "web:2");
  assert.match(status(fake).message, /^update paused due to .*; there is no previous spec to roll back to$/);
});

test("a rollback of a start-first update drops the successor and keeps the task that runs", () => {
  const fake = web({ replicas: 3, update: { order: START_FIRST, failureAction: ROLLBACK, parallelism: 2 } });
  const before = fake.running("s1").map((task) => task.id);
  fake.updateService("s1", image("web:2"));
  play(fake, "web:2");
  fake.settle();
  assert.equal(status(fake).message, "rollback completed");
  assert.deepEqual(
    fake.wanted("s1").map((task) => task.id),
    before,
  );
});

test("an update without capacity alongside the old tasks continues when it is changed to stop-first", () => {
  const fake = web({ replicas: 3, update: { order: START_FIRST, parallelism: 2 } });
  const full = (spec: NormalizedServiceSpec): NormalizedServiceSpec => {
    const { task } = image("web:2")(spec);
    return { ...spec, task: { ...task, reservations: { ...task.reservations, nanoCpus: 5e9 } } };
  };
  fake.updateService("s1", (spec) =>
    full({ ...spec, update: { ...spec.update, order: UpdateConfig_Order.STOP_FIRST } }),
  );
  fake.settle();
  fake.updateService("s1", (spec) => image("web:3")({ ...spec, update: { ...spec.update, order: START_FIRST } }));
  for (let round = 0; round < 20; round += 1) if (!fake.run()) fake.step();
  assert.match(status(fake).message, /no suitable node/);
  assert.equal(images(fake).join(" "), "web:2 web:2 web:2");
  fake.updateService("s1", (spec) => ({ ...spec, update: { ...spec.update, order: UpdateConfig_Order.STOP_FIRST } }));
  fake.settle();
  assert.equal(status(fake).message, "update completed");
  assert.equal(images(fake).join(" "), "web:3 web:3 web:3");
});

test("a rollback completes when it only had to drop unscheduled replacements", () => {
  const update = { order: START_FIRST, parallelism: 0, failureAction: ROLLBACK, progressDeadlineMs: 1_000 };
  const fake = web({ update });
  fake.updateService("s1", (spec) => {
    const { task } = image("web:2")(spec);
    return { ...spec, task: { ...task, reservations: { ...task.reservations, nanoCpus: 64e9 } } };
  });
  fake.settle();
  assert.equal(status(fake).state, UpdateStatus_State.ROLLBACK_COMPLETED);
  assert.equal(images(fake).join(" "), "web:1 web:1 web:1 web:1");
});

test("a slot whose new task does not run in time fails the update, and the message names the task and why", () => {
  const fake = web({ update: { progressDeadlineMs: 60_000 } });
  fake.updateService("s1", (before) => ({
    ...before,
    task: { ...before.task, reservations: { ...before.task.reservations, nanoCpus: 64e9 } },
  }));
  const startedMs = fake.nowMs;
  fake.settle();
  assert.equal(fake.nowMs - startedMs, 60_000);
  assert.equal(status(fake).state, UpdateStatus_State.PAUSED);
  assert.match(
    status(fake).message,
    /^update paused because task web\.1 \(\w+\) is not running 1m0s after it was created: no suitable node \(/,
  );
});

test("a slow image pull is not a failure while it makes progress", () => {
  const fake = web({ replicas: 1, update: { progressDeadlineMs: 60_000 } });
  fake.updateService("s1", image("web:2"));
  const pull = (done: number): void => {
    const task = fake.wanted("s1").at(-1);
    assert.ok(task !== undefined);
    const progress = pullProgress({ done, total: 9_000_000 });
    fake.commit((tx) =>
      tx.tasks.update({ ...task, status: { ...task.status, state: TaskState.PREPARING, ...progress, error: "" } }),
    );
    fake.run();
  };
  while (fake.wanted("s1").at(-1)?.status.state !== TaskState.ASSIGNED) assert.ok(fake.run() || fake.step());
  for (let minute = 0; minute < 8; minute += 1) {
    pull(1_000_000 * minute);
    fake.nowMs += 59_000;
    fake.run();
    assert.equal(status(fake).state, UpdateStatus_State.UPDATING);
  }
  fake.nowMs += 1_000;
  fake.run();
  assert.match(status(fake).message, /has made no progress for 1m0s: it is pulling the image: 7MB of 9MB$/);
});

test("without a progress deadline an update waits indefinitely", () => {
  const fake = web({ update: { progressDeadlineMs: 0 } });
  fake.updateService("s1", (before) => ({
    ...before,
    task: { ...before.task, reservations: { ...before.task.reservations, nanoCpus: 64e9 } },
  }));
  play(fake, "none");
  fake.nowMs += 30 * 86_400_000;
  fake.settle();
  assert.equal(status(fake).state, UpdateStatus_State.UPDATING);
});

test("a canary gets the new spec and the others wait until it is promoted", () => {
  const fake = web({ update: { monitorMs: 5_000 } });
  fake.updateService("s1", image("web:2"), 2);
  fake.settle();
  assert.equal(images(fake).join(" "), "web:1 web:1 web:2 web:2");
  assert.equal(status(fake).state, UpdateStatus_State.PAUSED);
  assert.equal(
    status(fake).message,
    'update paused after its canary of 2 tasks: continue with "service promote web", or revert with "service rollback web"',
  );
  fake.commit((tx) => {
    const service = fake.service("s1");
    const updateStatus = { ...status(fake), state: UpdateStatus_State.UPDATING, canary: 0 };
    tx.services.update({ ...service, updateStatus });
  });
  fake.newLeader();
  fake.settle();
  assert.equal(images(fake).join(" "), "web:2 web:2 web:2 web:2");
  assert.equal(status(fake).message, "update completed");
});

test("a crash advances neither a canary nor a paused update, because the replacement keeps the same version", () => {
  const fake = web();
  fake.updateService("s1", image("web:2"), 1);
  fake.settle();
  for (const task of fake.running("s1")) fake.report(task, TaskState.FAILED, "exit 1");
  fake.settle();
  assert.equal(images(fake).join(" "), "web:1 web:1 web:1 web:2");
});

test("failures from before a resume are neither counted again nor retried", () => {
  const fake = web({ restart: RestartPolicy_Condition.NONE, update: { order: START_FIRST } });
  fake.updateService("s1", image("web:2"));
  play(fake, "web:2");
  assert.equal(status(fake).state, UpdateStatus_State.PAUSED);
  fake.commit((tx) => {
    const { failedSlots: forgivenSlots } = status(fake);
    const state = UpdateStatus_State.UPDATING;
    tx.services.update({
      ...fake.service("s1"),
      updateStatus: { ...status(fake), state, failedSlots: [], forgivenSlots },
    });
  });
  fake.newLeader();
  fake.settle();
  assert.equal(images(fake).join(" "), "web:1 web:2 web:2 web:2");
  assert.equal(status(fake).state, UpdateStatus_State.COMPLETED);
  const rest = fake.proposer.log.length;
  fake.newLeader();
  fake.settle();
  assert.equal(fake.proposer.log.length, rest, "and it rests");
});

test("scaling during an update neither stops it nor is undone by its rollback", () => {
  const fake = web({ replicas: 6 });
  fake.updateService("s1", image("web:2"));
  for (let step = 0; step < 10; step += 1) if (!fake.run()) fake.step();
  fake.scale("s1", 9);
  for (let step = 0; step < 10; step += 1) if (!fake.run()) fake.step();
  fake.scale("s1", 3);
  fake.settle();
  assert.equal(images(fake).join(" "), "web:2 web:2 web:2");
  assert.equal(status(fake).message, "update completed");
});

test("a newer spec takes over, starting with slots that are not serving", () => {
  const fake = web({ replicas: 5, update: { parallelism: 2 } });
  fake.updateService("s1", image("web:2"));
  for (let step = 0; step < 4; step += 1) if (!fake.run()) fake.step();
  fake.updateService("s1", image("web:3"));
  fake.afterRun = () => {
    const up = fake
      .tasksOf("s1")
      .filter((task) => task.status.state === TaskState.RUNNING && wantsToRun(task.desiredState));
    assert.ok(up.length >= 3);
  };
  fake.settle();
  assert.deepEqual(new Set(images(fake)), new Set(["web:3"]));
});

test("a global service is updated node by node", () => {
  const fake = web({ replicas: 3, nodes: 3 });
  const global = { $case: "global", value: {} } as const;
  fake.commit((tx) => {
    tx.services.update({ ...fake.service("s1"), spec: { ...fake.service("s1").spec, mode: global } });
    for (const task of tx.tasks.byService("s1")) {
      tx.tasks.remove(task.id);
      tx.tasks.create({ ...task, slot: 0 });
    }
  });
  fake.settle();
  fake.updateService("s1", image("web:2"));
  fake.afterRun = () => assert.ok(fake.running("s1").length >= 2);
  fake.settle();
  assert.equal(status(fake).message, "update completed");
  assert.deepEqual(
    fake.running("s1").map((task) => [task.slot, imageOf(task)]),
    [1, 2, 3].map(() => [0, "web:2"]),
  );
  assert.deepEqual(new Set(fake.running("s1").map((task) => task.nodeId)), new Set(["n1", "n2", "n3"]));
});
