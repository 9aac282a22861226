// Tests that sorting the nodes of a large cluster counts toward the scheduler's limit on work per run.

import assert from "node:assert/strict";
import { test } from "node:test";
import { newTask } from "../../../../../manager/mechanisms/orchestrator/new-task.ts";
import { SchedulePass } from "../../../../../manager/mechanisms/scheduler/schedule.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { nodeOf, serviceOf } from "../../../../sim/scale/objects.ts";
import { memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

test("a run sorts 4,000 nodes at most once, and reuses sorted nodes freely", async () => {
  const store = memoryStore(new ManualClock());
  const pass = new SchedulePass();
  store.subscribe(({ events }) => {
    for (const event of events) pass.observe(event);
  });
  for (let from = 0; from < 4_000; from += 100)
    await store.update((tx) => {
      for (let index = from; index < from + 100; index += 1) tx.nodes.create(nodeOf(`n${index}`, index));
    });
  const placedPerRun = async () => {
    await store.update((tx) => {
      for (const zone of ["z0", "z1", "z2"]) {
        const index = tx.services.count();
        const placement = { constraints: [`node.labels.zone!=${zone}`], preferences: [{ spread: "node.labels.zone" }] };
        const service = serviceOf(`s${index}`, { index, replicas: 1, networkId: "net", placement });
        tx.services.create(service);
        const task = newTask(tx, service, { id: `t${index}`, slot: 1, now: 0 });
        tx.tasks.create({ ...task, status: { ...task.status, state: TaskState.PENDING } });
      }
    });
    const counts: number[] = [];
    for (let run = 0; run < 100; run += 1)
      await store.update((tx) => {
        pass.run(tx, 0, 100);
        counts.push(tx.eventsSince(0).length);
      });
    return counts.filter((count) => count > 0);
  };
  assert.deepEqual(await placedPerRun(), [1, 1, 1]);
  assert.deepEqual(await placedPerRun(), [3]);
  assert.equal(
    store
      .view()
      .tasks.all()
      .filter(({ nodeId }) => nodeId !== "").length,
    6,
  );
});
