// Tests that users share equal objects, get only what was sent to them, and leave nothing behind.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { decodeWatchMessage, pooled } from "../../../../deploy/dashboard/server/cluster/pool.ts";
import { MutableSnapshot } from "../../../../deploy/client/queries/snapshot.ts";
import { task as masked } from "../../../../manager/control/view/tasks.ts";
import { StoreChange_Action as Action, WatchMessage } from "../../../../proto/gen/control.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";

setFlagsFromString("--expose-gc");
const gc = runInNewContext("gc") as () => void;

const taskOf = (id: string): Task =>
  Task.create({ id, serviceId: "s1", nodeId: "n1", spec: { container: { env: ["PASSWORD=hunter2"] } } });

function send(value: Task, snapshot = new MutableSnapshot(pooled), action: Action = Action.CREATE): MutableSnapshot {
  const bytes = WatchMessage.encode({ version: 1, changes: [{ action, object: { $case: "task", value } }] }).finish();
  for (const change of decodeWatchMessage(bytes).changes) snapshot.apply(change);
  return snapshot;
}

test("an object is shared and frozen, whether it was created, updated or read from history", () => {
  const value = taskOf("shared");
  const shared = send(value).tasks.get("shared");
  const past = new MutableSnapshot(pooled);
  past.apply({ action: Action.CREATE, object: { $case: "task", value } });
  assert.deepEqual(shared, normalizeTask(value));
  for (const other of [send(value), send(value, new MutableSnapshot(pooled), Action.UPDATE), past])
    assert.equal(other.tasksOn("n1")[0], shared);
  assert.throws(() => (shared.spec.container.env as string[]).push("A=1"), TypeError);
});

test("the masked and complete forms of one version stay apart, whichever arrives first", () => {
  const [a, b] = [taskOf("a"), taskOf("b")];
  const replicas = [a, masked(a), a, masked(b), b, masked(b)].map((value) => send(value));
  const seesValue = replicas.map(({ tasks }) => JSON.stringify([...tasks]).includes("hunter2"));
  assert.deepEqual(seesValue, [true, false, true, false, true, false]);
});

test("one user's changes do not reach another, and an object is freed with its last user", async () => {
  const value = taskOf("freed");
  const users = [send(value), send(value), send(value)];
  const ref = new WeakRef(users[0]?.tasks.get("freed") ?? {});
  const isHeld = async (): Promise<boolean> => {
    await setImmediate();
    gc();
    return ref.deref() !== undefined;
  };
  send(value, users[0], Action.REMOVE);
  send({ ...value, slot: 7 }, users[1], Action.UPDATE);
  assert.deepEqual(
    users.map(({ tasks }) => tasks.get("freed")?.slot),
    [undefined, 7, 0],
  );
  assert.equal(await isHeld(), true);
  users.length = 2;
  assert.equal(await isHeld(), false);
  assert.deepEqual(send(value).tasks.get("freed"), normalizeTask(value));
});

test("the decoder agrees with the generated one, also on unknown fields and on kinds with equal content", () => {
  const changes = (["secret", "config"] as const).flatMap(($case) =>
    Object.values(Action).map((action) => ({ action, object: { $case, value: { id: "f1", meta: {}, spec: {} } } })),
  );
  const known = WatchMessage.encode(WatchMessage.create({ version: 2 ** 40, changes: [...changes, {}] })).finish();
  const bytes = Uint8Array.from([...known, 0x7a, 1, 0]);
  const snapshot = new MutableSnapshot(pooled);
  for (const change of decodeWatchMessage(bytes).changes) {
    assert.deepEqual(decodeWatchMessage(bytes), WatchMessage.decode(bytes));
    snapshot.apply(change);
  }
});
