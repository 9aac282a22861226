// Tests moves of a service whose update is blocked, because its new constraint excludes the volume's node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { resumed } from "../../../../../../manager/lifecycle/services/steer-update.ts";
import { forgetVolume } from "../../../../../../manager/lifecycle/volumes/forget.ts";
import { addRevision } from "../../../../../../manager/persistence/store/revisions.ts";
import { NodeSpec_Availability, UpdateConfig_FailureAction, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { isCompleted, isPaused, isUpdateInProgress } from "../../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import {
  COMPLETE,
  COPYING,
  FAILED,
  FINISHING,
  MoveCluster,
  STOPPING,
} from "../../../../../support/clusters/move-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const DATA = local("data");
const IMAGES = ["db:1", "db:2"];

function rest(cluster: MoveCluster): void {
  while (cluster.run() || cluster.step());
}

function pin(cluster: MoveCluster, image: string): void {
  const { task, ...spec } = specOf("db", [DATA], { constraints: ["node.id==b"] });
  cluster.nowMs += 1_000;
  cluster.updateService("db", () => ({ ...spec, task: { ...task, container: { ...task.container, image } } }));
  revise(cluster);
}

function revise(cluster: MoveCluster): void {
  const revision = { id: `at-${cluster.nowMs}`, author: "", action: "update" };
  cluster.commit((tx) => tx.services.update(addRevision(tx, cluster.service("db"), revision)));
}

function resume(cluster: MoveCluster): void {
  const service = cluster.service("db");
  cluster.commit((tx) =>
    tx.services.update({ ...service, updateStatus: resumed(service.updateStatus ?? assert.fail()) }),
  );
}

function pinnedToA(): MoveCluster {
  const cluster = new MoveCluster(VolumePolicy.WAIT);
  cluster.start("db", [DATA], { constraints: ["node.id==a"] });
  return cluster;
}

function blocked(image: string, { paused = false } = {}): MoveCluster {
  const cluster = pinnedToA();
  pin(cluster, image);
  if (paused) cluster.settle();
  else rest(cluster);
  assert.equal(isPaused(cluster.service("db").updateStatus), paused);
  cluster.nowMs += 1_000;
  return cluster;
}

function whereAndWhat(cluster: MoveCluster): readonly string[] {
  const { nodeId, spec } = cluster.first("db");
  return [nodeId, spec.container.image];
}

test("a failed move returns the old version to the source, and the next move succeeds", () => {
  for (const image of IMAGES)
    for (const paused of [false, true])
      for (const phase of [COPYING, STOPPING, FINISHING]) {
        const cluster = blocked(image, { paused });
        const id = cluster.move("data", "b");
        cluster.reach(id, phase);
        cluster.run();
        cluster.nowMs += 1_000;
        cluster.cancel("data");
        cluster.newLeader();
        rest(cluster);
        assert.deepEqual(whereAndWhat(cluster), ["a", "db:1"]);
        assert.ok(!isCompleted(cluster.service("db").updateStatus));
        cluster.nowMs += 1_000;
        cluster.reach(cluster.move("data", "b"), COMPLETE);
        cluster.settle();
        assert.deepEqual(whereAndWhat(cluster), ["b", paused ? "db:1" : image]);
        assert.equal(isCompleted(cluster.service("db").updateStatus), !paused);
      }
});

test("the task also returns if the constraint changes while it is stopped, and the source is down for a day", () => {
  const cluster = new MoveCluster(VolumePolicy.EMPTY);
  cluster.start("db", [DATA]);
  const id = cluster.move("data", "b");
  cluster.reach(id, FINISHING);
  pin(cluster, "db:2");
  cluster.lose("a");
  cluster.settle();
  assert.equal(cluster.moveOf(id).phase, FAILED);
  cluster.nowMs += 86_400_000;
  cluster.bringBack("a");
  for (let round = 0; round < 50 && cluster.running("db").length === 0; round += 1) if (!cluster.run()) cluster.step();
  assert.deepEqual(whereAndWhat(cluster), ["a", "db:1"]);
});

test("an update pauses at its deadline if the task cannot return, and the old version returns later", () => {
  for (const image of IMAGES)
    for (const isBegun of [false, true]) {
      const cluster = isBegun ? blocked(image) : pinnedToA();
      if (!isBegun) cluster.updateService("db", () => specOf("db", [DATA]));
      cluster.reach(cluster.move("data", "b"), FINISHING);
      if (!isBegun) pin(cluster, image);
      cluster.lose("a");
      rest(cluster);
      cluster.nowMs += 599_000;
      cluster.newLeader(cluster.stallClock);
      rest(cluster);
      assert.ok(!isPaused(cluster.service("db").updateStatus));
      cluster.nowMs += 1_000;
      rest(cluster);
      assert.match(cluster.service("db").updateStatus?.message ?? "", /^update paused because db.1 has not run since/);
      cluster.bringBack("a");
      cluster.settle();
      assert.deepEqual(whereAndWhat(cluster), ["a", "db:1"]);
    }
});

/** The move has stopped the task and failed, because the source is down. */
function stranded(): MoveCluster {
  const cluster = blocked("db:2");
  cluster.reach(cluster.move("data", "b"), STOPPING);
  cluster.run();
  cluster.lose("a");
  rest(cluster);
  cluster.nowMs += 1_000;
  return cluster;
}

test("a new label does not keep the task from returning to the source", () => {
  const cluster = stranded();
  cluster.updateService("db", (spec) => ({ ...spec, labels: { team: "shop" } }));
  revise(cluster);
  rest(cluster);
  cluster.bringBack("a");
  cluster.settle();
  assert.deepEqual(whereAndWhat(cluster), ["a", "db:1"]);
});

test("a resumed update waits for the source again", () => {
  const cluster = stranded();
  cluster.settle();
  assert.ok(isPaused(cluster.service("db").updateStatus));
  resume(cluster);
  rest(cluster);
  assert.ok(isUpdateInProgress(cluster.service("db").updateStatus));
  cluster.bringBack("a");
  cluster.settle();
  assert.deepEqual(whereAndWhat(cluster), ["a", "db:1"]);
});

test("a new task spec ends the wait for the source", () => {
  const cluster = stranded();
  cluster.forceUpdate("db");
  revise(cluster);
  rest(cluster);
  assert.ok(
    cluster.view.tasks
      .byService("db")
      .some(({ desiredState, spec }) => desiredState <= TaskState.RUNNING && spec.container.image === "db:2"),
  );
});

test("a resumed update replaces a task that has returned but never gets healthy", () => {
  const cluster = new MoveCluster(VolumePolicy.WAIT);
  cluster.start("db", [DATA]);
  cluster.reach(cluster.move("data", "b"), FINISHING);
  cluster.forceUpdate("db");
  revise(cluster);
  cluster.fate = ({ desiredState, spec, status: { state } }) =>
    spec.forceUpdate === 0 && state === TaskState.STARTING && desiredState <= TaskState.RUNNING ? state : undefined;
  cluster.cancel("data");
  cluster.settle();
  resume(cluster);
  cluster.settle();
  assert.equal(cluster.first("db").spec.forceUpdate, 1);
});

test("forgetting the volume ends the wait for the source", () => {
  const cluster = stranded();
  cluster.commit((tx) => forgetVolume(tx, { name: "data", nodeRef: "", dryRun: false }));
  cluster.run();
  assert.ok(cluster.view.tasks.byNode("b").some(({ desiredState }) => desiredState <= TaskState.RUNNING));
});

test("the update lasts until the task has moved, and monitors it there", () => {
  for (const image of IMAGES) {
    const cluster = blocked(image);
    cluster.jobFate = () => "hang";
    const id = cluster.move("data", "b");
    rest(cluster);
    assert.equal(cluster.moveOf(id).phase, COPYING);
    assert.ok(isUpdateInProgress(cluster.service("db").updateStatus));
    cluster.jobFate = () => undefined;
    cluster.reach(id, COMPLETE);
    cluster.report(cluster.first("db"), TaskState.FAILED);
    cluster.run();
    assert.match(cluster.service("db").updateStatus?.message ?? "", /paused due to failure/);
  }
});

for (const outcome of ["completed", "cancelled"])
  test(`a slot that an update skipped on a drained node is updated after a ${outcome} move`, () => {
    const cluster = new MoveCluster(VolumePolicy.WAIT);
    cluster.setAvailability(cluster.start("db", [DATA]).nodeId, NodeSpec_Availability.DRAIN);
    const failureAction = UpdateConfig_FailureAction.CONTINUE;
    cluster.updateService("db", (spec) => ({ ...spec, update: { ...spec.update, failureAction } }));
    cluster.forceUpdate("db");
    cluster.settle();
    assert.match(cluster.service("db").updateStatus?.message ?? "", /completed except for/);
    cluster.reach(cluster.move("data", "b"), outcome === "completed" ? COMPLETE : COPYING);
    if (outcome === "cancelled") cluster.cancel("data");
    cluster.setAvailability("a", NodeSpec_Availability.ACTIVE);
    cluster.settle();
    assert.equal(cluster.first("db").spec.forceUpdate, 1);
    assert.equal(cluster.service("db").updateStatus?.message, "update completed");
  });

/** The update has paused because its task stays in that state. */
function pausedIn(state: TaskState): MoveCluster {
  const cluster = new MoveCluster();
  const old = cluster.start("db", [DATA]);
  cluster.fate = ({ desiredState, spec, status }) =>
    spec.forceUpdate > 0 && status.state === state && desiredState <= TaskState.RUNNING ? state : undefined;
  cluster.forceUpdate("db");
  cluster.settle();
  assert.deepEqual([old.nodeId, isPaused(cluster.service("db").updateStatus)], ["a", true]);
  return cluster;
}

test("the old version moves although a paused update has left a successor beside it", () => {
  const cluster = pausedIn(TaskState.PREPARING);
  cluster.reach(cluster.move("data", "b"), COMPLETE);
  const { nodeId, spec } = cluster.first("db");
  assert.deepEqual([nodeId, spec.forceUpdate, isPaused(cluster.service("db").updateStatus)], ["b", 0, true]);
});

test("a resumed update replaces the task whose successor a cancelled move has withdrawn", () => {
  const cluster = pausedIn(TaskState.PREPARING);
  cluster.reach(cluster.move("data", "b"), COPYING);
  cluster.cancel("data");
  cluster.fate = () => undefined;
  cluster.settle();
  resume(cluster);
  cluster.settle();
  assert.equal(cluster.first("db").spec.forceUpdate, 1);
});

test("a move that waits for the task of a paused update says so at once", () => {
  const cluster = pausedIn(TaskState.STARTING);
  const id = cluster.move("data", "b");
  rest(cluster);
  assert.match(cluster.moveOf(id).waiting, /^db.1 .*its update is paused.*"tsswarm service rollback db"/);
});
