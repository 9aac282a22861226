// Tests watches that allow the leader to delay and combine changes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { watch } from "../../../../manager/features/streams/watch.ts";
import { StoreChange_Action } from "../../../../proto/gen/control.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { addTask, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const ACTIONS = new Map<number, string>(Object.entries(StoreChange_Action).map(([name, value]) => [value, name]));

async function setUp() {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addTask(store, "t0");
  const open = async (coalesceMs = 5_000) => {
    const stop = new AbortController();
    const request = { kinds: ["task"], serviceId: "", includePresent: true, coalesceMs };
    const messages = watch({ clock, store }, request, { caller: { kind: "local" }, signal: stop.signal });
    await messages.next();
    await messages.next();
    const seen: string[] = [];
    const ended = (async () => {
      for await (const { changes } of messages)
        for (const { action, object } of changes)
          if (object?.$case === "task") seen.push(`${ACTIONS.get(action)} ${object.value.id} ${object.value.slot}`);
    })().catch(String);
    return { seen, ended, stop };
  };
  const create = async (prefix: string, count: number) => {
    await store.update((tx) => {
      const task = defined(tx.tasks.get("t0"), "the task");
      for (let index = 0; index < count; index += 1) tx.tasks.create({ ...task, id: `${prefix}${index}` });
    });
    await settled();
  };
  return { clock, store, open, create };
}

test("the first change is sent at once, and of those that follow only the last of each object", async () => {
  const { clock, create, open, store } = await setUp();
  const { seen } = await open();
  await create("a", 1);
  assert.deepEqual(seen, ["CREATE a0 1"]);
  await create("b", 1);
  for (const slot of [2, 3])
    await store.update((tx) => tx.tasks.update({ ...defined(tx.tasks.get("a0"), "a0"), slot }));
  await store.update((tx) => tx.tasks.remove("b0"));
  await clock.advance(49);
  assert.deepEqual(seen, ["CREATE a0 1"]);
  await clock.advance(1);
  assert.deepEqual(seen, ["CREATE a0 1", "REMOVE b0 1", "UPDATE a0 3"]);
});

test("the delay grows with the changes and the watchers, up to the requested maximum", async () => {
  const { clock, create, open } = await setUp();
  const [patient, hasty, gone] = [await open(), await open(300), await open()];
  gone.stop.abort();
  await create("a", 100);
  await create("b", 1);
  const counts = async (ms: number) => {
    await clock.advance(ms);
    return [patient, hasty, gone].map(({ seen }) => seen.length);
  };
  assert.deepEqual(await counts(299), [100, 100, 0]);
  assert.deepEqual(await counts(500), [100, 101, 0]);
  assert.deepEqual(await counts(1), [101, 101, 0]);
});

test("a delay over a minute is rejected, and too many delayed changes end the watch", async () => {
  const { clock, create, open } = await setUp();
  await assert.rejects(open(60_001), /the maximum is 60000/);
  const { ended } = await open();
  for (let batch = 0; batch < 202; batch += 1) await create(`b${batch}x`, 100);
  await clock.advance(5_000);
  assert.match(String(await ended), /fell too far behind/);
});
