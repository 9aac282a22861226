// Tests what a new leader resyncs, and how many objects a run of the passes examines.

import assert from "node:assert/strict";
import { test } from "node:test";
import { PassRunner } from "../../../../../manager/mechanisms/passes/pass-runner.ts";
import { visit } from "../../../../../manager/mechanisms/passes/pass.ts";
import { Resync } from "../../../../../manager/mechanisms/passes/resync.ts";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { Node, Service, Task } from "../../../../../proto/gen/objects.ts";
import { normalizeNode, normalizeService, normalizeTask } from "../../../../../proto/model/objects.ts";
import { allCreateEvents } from "../../../../support/create-events.ts";
import { FakeProposer } from "../../../../support/manager/fake-proposer.ts";

async function filled(): Promise<Store> {
  const store = new Store({ now: () => 0 });
  store.attach(new FakeProposer());
  await store.update((tx) => {
    tx.nodes.create(normalizeNode(Node.create({ id: "n" })));
    for (const id of ["a", "b"]) tx.services.create(normalizeService(Service.create({ id })));
    for (let index = 0; index < 12; index += 1)
      tx.tasks.create(normalizeTask(Task.create({ id: `t${index}`, serviceId: ["a", "gone", "b"][index % 3] ?? "" })));
  });
  return store;
}

test("a resync delivers every object once, in batches, with a service's tasks after the service", async () => {
  const view = (await filled()).view();
  const showing = new Resync(view);
  const ids: string[] = [];
  for (let piece = 0; !showing.isOver; piece += 1) {
    assert.ok(piece < 10);
    const events = showing.next(view, 4);
    assert.ok(events.length <= 4);
    ids.push(...events.map(({ object }) => object.id));
  }
  assert.deepEqual(
    ids,
    allCreateEvents(view).map(({ object }) => object.id),
  );
  assert.equal(new Set(ids).size, 15);
  assert.deepEqual(new Set(ids.slice(ids.indexOf("a") + 1, ids.indexOf("a") + 5)), new Set(["t0", "t3", "t6", "t9"]));
});

test("an object created during a resync is included if its turn is still to come", async () => {
  const store = await filled();
  const showing = new Resync(store.view());
  showing.next(store.view(), 1);
  await store.update((tx) => tx.tasks.create(normalizeTask(Task.create({ id: "late", serviceId: "b" }))));
  const ids = showing.next(store.view(), 100).map(({ object }) => object.id);
  assert.ok(ids.includes("late"));
});

test("one run examines a limited number of objects over all passes, and each pass gets some", async () => {
  const store = await filled();
  const looked: number[] = [];
  const dirty = Array.from({ length: 20 }, () => new Set(Array.from({ length: 10_000 }, (_, index) => `${index}`)));
  await store.update((tx) => {
    for (const ids of dirty) {
      const before = ids.size;
      assert.equal(
        visit(tx, ids, () => 1),
        false,
      );
      looked.push(before - ids.size);
    }
    assert.ok(tx.looks >= 1_500 && tx.looks <= 2_100, `${tx.looks}`);
  });
  assert.ok(Math.min(...looked) >= 10);
});

test("a new leader keeps running until the resync is complete", async () => {
  const store = await filled();
  for (let batch = 0; batch < 5; batch += 1)
    await store.update((tx) => {
      for (let index = 0; index < 150; index += 1)
        tx.nodes.create(normalizeNode(Node.create({ id: `n${batch}-${index}` })));
    });
  const seen = new Set<string>();
  const pass = {
    name: "one",
    observe: ({ object }: { object: { id: string } }) => void seen.add(object.id),
    run: () => null,
  };
  const runner = new PassRunner({ passes: [pass], logger: silentLogger, strict: true });
  runner.showAll(store.view());
  let runs = 0;
  for (let next: number | null = 0; next === 0; runs += 1) next = (await store.update((tx) => runner.run(tx, 0))).next;
  assert.equal(seen.size, 765);
  assert.ok(runs >= 4 && runs <= 6, `${runs}`);
});
