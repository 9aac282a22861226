// Tests that an update spares half of the serving tasks until a new one has passed its monitoring period.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withEarlierSpec, withSpec } from "../../../../../manager/lifecycle/services/update-service.ts";
import { reasonOf } from "../../../../../manager/features/why/why.ts";
import { service as forViewers } from "../../../../../manager/control/view/tasks.ts";
import { NodeStatus_State, UpdateStatus, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  Mount,
  Mount_Type,
  NodeSpec_Availability,
  ServiceSpec,
  type UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { normalizeService, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const { COMPLETED, PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_State;
const NODES = ["n1", "n2"];
const ORDERS = [UpdateConfig_Order.STOP_FIRST, UpdateConfig_Order.START_FIRST];

/** Runs the image "old". The image "crash" exits after two seconds. */
function web(replicas: number | "global", update: Partial<UpdateConfig> = {}, mounts: Mount[] = []): FakeCluster {
  const fake = new FakeCluster();
  for (const id of NODES) fake.addNode(id);
  const mode: ServiceSpec["mode"] =
    replicas === "global" ? { $case: "global", value: {} } : { $case: "replicated", value: { replicas } };
  const spec = ServiceSpec.create({ name: "web", update, task: { container: { image: "old", mounts } } });
  fake.createService("s1", normalizeServiceSpec({ ...spec, mode }));
  fake.fate = ({ runningAtMs, spec: { container }, status }) =>
    container.image.startsWith("crash") && status.state === TaskState.RUNNING && fake.nowMs - runningAtMs >= 2_000
      ? TaskState.FAILED
      : undefined;
  play(fake, 6);
  return fake;
}

function play(fake: FakeCluster, seconds: number): void {
  for (let left = seconds; left >= 0; left -= 1) {
    while (fake.step() || fake.run());
    if (left > 0) fake.nowMs += 1_000;
  }
}

function release(fake: FakeCluster, image: string, seconds = 0): void {
  const service = fake.service("s1");
  const task = { ...service.spec.task, container: { ...service.spec.task.container, image } };
  fake.commit((tx) => tx.services.update(withSpec(tx, service, { ...service.spec, task })));
  play(fake, seconds);
}

const oldTasks = (fake: FakeCluster): number =>
  fake.running("s1").filter(({ spec }) => spec.container.image === "old").length;
const outcome = (fake: FakeCluster): unknown => [fake.service("s1").updateStatus?.state, oldTasks(fake)];

test("releases that crash after two seconds leave half of the tasks, in either order and mode", () => {
  for (const order of ORDERS)
    for (const [replicas, left] of [
      [1, 0],
      [2, 1],
      [3, 2],
      [6, 3],
      ["global", 1],
    ] as const) {
      const fake = web(replicas, { order });
      for (const image of ["crash:1", "crash:2"]) {
        release(fake, image, 8);
        assert.deepEqual(outcome(fake), [PAUSED, left], `${replicas} replicas, ${image}`);
      }
    }
});

test("a good release waits once, and says why, also to viewers", () => {
  const fake = web(6);
  const startedMs = fake.nowMs;
  release(fake, "new", 4);
  assert.equal(oldTasks(fake), 3);
  assert.equal(
    reasonOf(normalizeService(forViewers(fake.service("s1")))),
    "update in progress: the remaining tasks are replaced once a new one has run for 5s",
  );
  fake.newLeader();
  fake.settle();
  assert.deepEqual(outcome(fake), [COMPLETED, 0]);
  assert.equal(fake.service("s1").updateStatus?.completedAtMs, startedMs + 10_000);
});

test("a larger parallelism raises the limit, and no monitoring removes it", () => {
  for (const [update, left] of [
    [{ parallelism: 2 }, 3],
    [{ parallelism: 4 }, 2],
    [{ parallelism: 0 }, 0],
    [{ monitorMs: 0 }, 0],
  ] as const) {
    const fake = web(6, update);
    release(fake, "new");
    assert.equal(oldTasks(fake), left);
  }
});

test("continue goes on after the failures, and a rollback leaves the spared tasks running", () => {
  const continued = web(3, { failureAction: UpdateConfig_FailureAction.CONTINUE });
  release(continued, "crash", 7);
  assert.deepEqual(outcome(continued), [COMPLETED, 0]);
  const reverted = web(6, { failureAction: UpdateConfig_FailureAction.ROLLBACK });
  const spared = reverted
    .running("s1")
    .slice(3)
    .map(({ id }) => id);
  release(reverted, "crash", 2);
  reverted.settle();
  assert.deepEqual(
    reverted
      .running("s1")
      .slice(3)
      .map(({ id }) => id),
    spared,
  );
  assert.deepEqual(outcome(reverted), [ROLLBACK_COMPLETED, 6]);
});

test("a crash that is reported late because of an election proves nothing", () => {
  const fake = web(2);
  release(fake, "crash");
  fake.newLeader();
  for (const id of NODES) fake.setState(id, NodeStatus_State.UNKNOWN);
  play(fake, 8);
  for (const id of NODES) fake.setState(id, NodeStatus_State.READY);
  fake.run();
  play(fake, 15);
  assert.deepEqual(outcome(fake), [PAUSED, 1]);
});

test("a slot that was blocked, or whose node is drained, waits too", () => {
  for (const order of ORDERS) {
    const blocked = web("global", { order });
    blocked.setAvailability("n1", NodeSpec_Availability.PAUSE);
    release(blocked, "crash", 1);
    blocked.setAvailability("n1", NodeSpec_Availability.ACTIVE);
    play(blocked, 8);
    assert.deepEqual(outcome(blocked), [PAUSED, 1]);
    const drained = web(2, { order });
    release(drained, "crash", 1);
    drained.setAvailability(drained.running("s1")[1]?.nodeId ?? "", NodeSpec_Availability.DRAIN);
    play(drained, 8);
    assert.deepEqual(outcome(drained), [PAUSED, 1]);
  }
});

test("repeating a failed update resumes it only once its tasks have stopped crashing", () => {
  const fake = web(2);
  for (let attempt = 0; attempt < 3; attempt += 1) {
    release(fake, "crash", 4);
    assert.deepEqual(outcome(fake), [PAUSED, 1]);
  }
  fake.fate = () => undefined;
  play(fake, 30);
  release(fake, "crash", 6);
  assert.deepEqual(outcome(fake), [COMPLETED, 0]);
});

test("scaling down removes the unproven tasks first", () => {
  const fake = web(4);
  release(fake, "crash", 1);
  fake.updateService("s1", (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas: 2 } } }));
  play(fake, 8);
  assert.deepEqual(outcome(fake), [PAUSED, 1]);
});

test("scaling down a service with per-slot volumes leaves spared tasks, with the update or after it", () => {
  for (const seconds of [undefined, 1, 8]) {
    const fake = web(4, {}, [
      Mount.create({ type: Mount_Type.VOLUME, source: "data-{{.Task.Slot}}", target: "/data" }),
    ]);
    release(fake, "crash", seconds ?? -1);
    fake.updateService("s1", (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas: 2 } } }));
    play(fake, 8);
    assert.deepEqual(outcome(fake), [PAUSED, seconds === 8 ? 2 : 1], `after ${seconds} seconds`);
  }
});

test("a manual canary of a service with per-slot volumes takes slot 1", () => {
  const fake = web(4, {}, [Mount.create({ type: Mount_Type.VOLUME, source: "data-{{.Task.Slot}}", target: "/data" })]);
  release(fake, "new", -1);
  fake.commit((tx) => tx.services.update({ ...fake.service("s1"), updateStatus: UpdateStatus.create({ canary: 1 }) }));
  play(fake, 8);
  const slots = fake.running("s1").flatMap(({ slot, spec }) => (spec.container.image === "new" ? [slot] : []));
  assert.deepEqual(slots, [1]);
});

test("a failure ratio takes more than half only until it is exceeded", () => {
  for (const [maxFailureRatio, left] of [
    [0.4, 3],
    [0.5, 2],
  ] as const) {
    const fake = web(6, { maxFailureRatio });
    release(fake, "crash", 12);
    assert.deepEqual(outcome(fake), [PAUSED, left]);
  }
});

test("a rollback and a large canary say why they wait", () => {
  const fake = web(4);
  const { spec } = fake.service("s1");
  const reason = (): string => reasonOf(normalizeService(forViewers(fake.service("s1"))));
  release(fake, "new", 10);
  fake.commit((tx) => tx.services.update(withEarlierSpec(tx, fake.service("s1"), spec)));
  play(fake, 1);
  assert.match(reason(), /^rollback in progress: the remaining tasks .* 5s$/);
  play(fake, 5);
  assert.deepEqual([reason(), oldTasks(fake)], ["", 4]);
  release(fake, "newer");
  for (const [canary, expected] of [
    [3, /^update in progress: the remaining tasks/],
    [2, /^$/],
  ] as const) {
    fake.commit((tx) => tx.services.update({ ...fake.service("s1"), updateStatus: UpdateStatus.create({ canary }) }));
    play(fake, 1);
    assert.match(reason(), expected);
  }
});
