// Tests when a worker loop steps, and how it runs and stops its jobs.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { WorkerLoop } from "../../../../../manager/persistence/store/worker-loop.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const listeners = new Set<Parameters<Store["subscribe"]>[0]>();
const store: Pick<Store, "subscribe"> = {
  subscribe: (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  },
};

function commit(kind: string): void {
  for (const listener of listeners) listener({ events: [{ kind }] } as never);
}

test("a worker steps after a relevant commit and its shortest delay, and has no timer when idle", async () => {
  const clock = new ManualClock(0);
  const loop = new WorkerLoop({ clock, store });
  const stop = new AbortController();
  const steps: number[] = [];
  const step = (): void => {
    if (steps.push(clock.now()) === 1) for (const ms of [5, 50]) loop.wakeWithin(ms);
  };
  const running = loop.run(stop.signal, { kinds: ["node"], startsIdle: true, step });
  clock.after(10, () => commit("task"));
  clock.after(20, () => commit("node"));
  await clock.advance(100);
  assert.deepEqual(steps, [20, 25]);
  assert.equal(clock.pending, 0);
  stop.abort();
  await running;
  assert.equal(listeners.size, 0);
});

test("a worker runs one job per key, and a failed job stops the others", async ({ signal }) => {
  const clock = new ManualClock(0);
  const loop = new WorkerLoop({ clock, store });
  const starts: number[] = [];
  const step = (): void => {
    loop.wakeWithin(3);
    loop.start("a", (stop) => {
      starts.push(clock.now());
      return clock.sleep(10, stop);
    });
    loop.start("b", (stop) => clock.sleep(25, stop).then(() => assert.fail("broken")), "slow");
  };
  const failed = assert.rejects(loop.run(signal, { step }), /broken/);
  assert.deepEqual([loop.jobCount(), loop.jobCount("slow"), loop.jobCount("other")], [1, 1, 0]);
  await clock.advance(25);
  await failed;
  assert.deepEqual(starts, [0, 10, 20]);
  assert.deepEqual([clock.pending, listeners.size], [0, 0]);
});
