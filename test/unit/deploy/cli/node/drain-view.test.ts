// Tests what `node drain --wait` prints about the remaining tasks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { drainView } from "../../../../../deploy/client/operations/node/drain-view.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { makeTask } from "../../../../support/fixtures/tasks.ts";
import { type Reason, because } from "../../../../../proto/base/reason.ts";

const names = new Map([["n1", "m2"]]);

test("stopping tasks count until they have stopped, and tasks on other nodes do not count", () => {
  const running = { ...makeTask("t1", { state: TaskState.RUNNING }), nodeId: "n1" };
  const stopping = { ...makeTask("t2", { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN }), nodeId: "n1" };
  const ended = { ...makeTask("t3", { state: TaskState.SHUTDOWN, desired: TaskState.SHUTDOWN }), nodeId: "n1" };
  const elsewhere = { ...makeTask("t4", { state: TaskState.RUNNING }), nodeId: "n2" };
  assert.equal(drainView(names, [running, stopping, ended, elsewhere]).left, 2);
});

test("a task is blocked by its replacement's error, or because other tasks must stay", () => {
  const web = { ...makeTask("t1", { state: TaskState.RUNNING }), nodeId: "n1", slot: 3 };
  const pending = makeTask("t2", { state: TaskState.PENDING });
  const error = "no suitable node (insufficient resources on 1 node)";
  const follower = { ...pending, replaces: web.id, slot: 3, nodeId: "", status: { ...pending.status, error } };
  assert.deepEqual(drainView(names, [web, follower]).blocked, [`web.3 on m2: ${error}`]);
  assert.deepEqual(drainView(names, [web]).blocked, [
    "web.3 on m2: waiting for other tasks to move, to keep the service available",
  ]);
  const coming = { ...follower, status: { ...follower.status, error: "" } };
  assert.deepEqual(drainView(names, [web, coming]).blocked, []);
});

test("a stopped task counts until its replacement runs, and is stuck only if that cannot be placed", () => {
  const ended = makeTask("t1", { state: TaskState.SHUTDOWN, desired: TaskState.SHUTDOWN });
  const stopped = { ...ended, nodeId: "n1", runningAtMs: 1 };
  const successor = (state: TaskState, error = "", why?: Reason): NormalizedTask => {
    const task = makeTask("t2", { state });
    return { ...task, generation: 1, cause: "drain", status: { ...task.status, error, why } };
  };
  const shown = (...tasks: readonly NormalizedTask[]): readonly unknown[] => {
    const view = drainView(names, tasks);
    return [view.left, view.stopped, view.isStuck];
  };
  assert.deepEqual(shown(stopped, successor(TaskState.STARTING)), [0, ["web.1"], false]);
  assert.deepEqual(shown(stopped, successor(TaskState.RUNNING)), [0, [], false]);
  const waiting = successor(TaskState.PENDING, "volume data is on m2, which is drained", because("volume-obstacle"));
  assert.deepEqual(shown(stopped, waiting), [0, ["web.1"], true]);
  const moving = {
    ...makeTask("t3", { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN }),
    nodeId: "n1",
    slot: 2,
  };
  assert.deepEqual(shown(stopped, waiting, moving), [1, ["web.1"], false]);
  // An update that failed before the drain does not hold it up.
  const unplaced = successor(TaskState.PENDING, "no suitable node", because("no-suitable-node"));
  assert.deepEqual(shown(stopped, unplaced), [0, ["web.1"], true]);
  assert.deepEqual(shown(stopped, { ...unplaced, cause: "update" }), [0, [], false]);
});
