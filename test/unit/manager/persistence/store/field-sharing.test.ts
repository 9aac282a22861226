// Tests that objects from the log and from snapshots share equal fields, and keep every difference.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { StoreChange_Action, StoreChanges } from "../../../../../proto/gen/control.ts";
import { Service, Task } from "../../../../../proto/gen/objects.ts";
import type { ContainerSpec } from "../../../../../proto/gen/specs.ts";
import { normalizeTask } from "../../../../../proto/model/objects.ts";

function taskOf(index: number, container: Partial<ContainerSpec> = { image: "web" }): Task {
  return normalizeTask(Task.create({ id: `t${index}`, meta: { version: 1 }, serviceId: "s", spec: { container } }));
}

function encoded(tasks: readonly Task[], services: readonly Service[] = []): Uint8Array {
  const changes = [
    ...services.map((value) => ({ $case: "service", value }) as const),
    ...tasks.map((value) => ({ $case: "task", value }) as const),
  ].map((object) => ({ action: StoreChange_Action.CREATE, object }));
  return StoreChanges.encode({ changes, atMs: 0, needsLevel: 0 }).finish();
}

/** More than two chunks of a snapshot. */
const MANY = Array.from({ length: 450 }, (_, index) => taskOf(index));

const LOADERS: Readonly<Record<string, (store: Store, bytes: Uint8Array) => void>> = {
  "a log entry": (store, bytes) => store.apply(StoreChanges.decode(bytes), 1),
  "a snapshot": (store, bytes) => store.restore(bytes, 1),
};

for (const [source, load] of Object.entries(LOADERS)) {
  test(`a service and its revision from ${source} share their specification only if it is equal`, () => {
    for (const name of ["web", "other"]) {
      const objects = [
        { $case: "revision", value: { id: "r", serviceId: "s", number: 1, spec: { name } } },
        { $case: "service", value: { id: "s", revision: 1, spec: { name: "web" } } },
      ] as const;
      const changes = objects.map((object) => ({ action: StoreChange_Action.CREATE, object }));
      const store = new Store({ now: () => 0 });
      load(store, StoreChanges.encode(StoreChanges.create({ changes })).finish());
      const [revision, service] = [store.view().revisions.get("r"), store.view().services.get("s")];
      assert.deepEqual([revision?.spec.name, service?.spec.name], [name, "web"]);
      assert.equal(revision?.spec === service?.spec, name === "web");
    }
  });

  test(`tasks from ${source} share their specification`, () => {
    const store = new Store({ now: () => 0 });
    load(store, encoded(MANY));
    const tasks = store.view().tasks.all();
    assert.equal(tasks.length, MANY.length);
    assert.equal(new Set(tasks.map(({ spec }) => spec)).size, 1);
  });

  test(`tasks from ${source} keep their differences, including the order of labels`, () => {
    const variants: readonly Partial<ContainerSpec>[] = [
      {},
      { env: ["A=1"] },
      { env: ["A=2"] },
      { env: ["A=1", "B=2"] },
      { labels: { a: "1" } },
      { labels: { a: "1", b: "1" } },
      { labels: { b: "1", a: "1" } },
      { imageDigest: "" },
    ];
    const tasks = variants.flatMap((a) => variants.flatMap((b) => [a, b])).map((each, index) => taskOf(index, each));
    const store = new Store({ now: () => 0 });
    load(store, encoded(tasks));
    for (const task of tasks) assert.equal(JSON.stringify(store.view().tasks.get(task.id)), JSON.stringify(task));
  });
}

test("a task that is alone in its entry shares with its service, and then with its previous version", () => {
  const store = new Store({ now: () => 0 });
  const apply = (bytes: Uint8Array): void => store.apply(StoreChanges.decode(bytes), store.version + 1);
  apply(encoded([], [Service.create({ id: "s", spec: { task: taskOf(1).spec } })]));
  const spec = store.view().services.get("s")?.spec.task;
  assert.ok(spec !== undefined);
  apply(encoded([taskOf(1)]));
  apply(encoded([], [Service.create({ id: "s" })]));
  apply(encoded([{ ...taskOf(1), nodeId: "n" }]));
  assert.equal(store.view().tasks.get("t1")?.spec, spec);
});

test("a snapshot whose last chunk is truncated changes nothing", () => {
  const store = new Store({ now: () => 0 });
  assert.throws(() => store.restore(encoded(MANY).subarray(0, -1), 1), RangeError);
  assert.equal(store.view().tasks.count(), 0);
});
