// Tests how long `node drain --wait` waits for a routed task that is finishing its requests, and for a blocked one.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { untilDrained } from "../../../../../deploy/client/operations/node/drain-wait.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { WatchMessage } from "../../../../../proto/gen/control.ts";
import { Service } from "../../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { skippingClock } from "../../../../support/cli/skipping-clock.ts";
import { makeTask } from "../../../../support/fixtures/tasks.ts";
import { because } from "../../../../../proto/base/reason.ts";

/** Returns the seconds until the wait for a task that never stops fails. */
async function secondsWaited({ isRouted }: { readonly isRouted: boolean }): Promise<number> {
  const stopping = makeTask("t1", { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN });
  const value = { ...stopping, nodeId: "n1", routeTargets: isRouted ? { targets: [] } : undefined };
  const service = Service.fromPartial({ spec: { routes: { routes: [{ drainTimeoutMs: 300_000 }] } } });
  let nowMs = 0;
  async function* watch(): AsyncGenerator<WatchMessage> {
    yield WatchMessage.fromPartial({ changes: [{ object: { $case: "task", value } }] });
    for (; nowMs < 3_600_000; nowMs += 10_000) yield await Promise.resolve(WatchMessage.create());
  }
  const control = { watch, getService: () => Promise.resolve(service) };
  const context = {
    control: () => Promise.resolve(control),
    signal: new AbortController().signal,
    clock: { ...systemClock, monotonicMs: () => nowMs },
  } as unknown as Context;
  await assert.rejects(
    untilDrained(context, { names: new Map([["n1", "m2"]]), force: false, hasMovedVolumes: false }, () => undefined),
    /1 task remains/,
  );
  return nowMs / 1_000;
}

test("a node drain waits longer by the drain timeout of a stopping task's route", async () => {
  assert.equal((await secondsWaited({ isRouted: true })) - (await secondsWaited({ isRouted: false })), 300);
});

test("after a leader change, a blocked drain gives the nodes time to reconnect", async () => {
  const old = { ...makeTask("t1", { state: TaskState.RUNNING }), nodeId: "n1" };
  const status = {
    state: TaskState.PENDING,
    error: "no suitable node (1 node not available for new tasks)",
    why: because("no-suitable-node"),
  };
  const tasks = [old, { ...makeTask("t2"), nodeId: "", generation: 1, status }];
  const waitedMs = async (connections: number): Promise<number> => {
    let left = connections;
    async function* watch(_: unknown, { signal }: { readonly signal: AbortSignal }): AsyncGenerator<WatchMessage> {
      yield WatchMessage.fromPartial({ changes: tasks.map((value) => ({ object: { $case: "task", value } })) });
      yield WatchMessage.create();
      left -= 1;
      if (left === 0) await aborted(signal);
    }
    const clock = skippingClock();
    const context = { clock, control: () => Promise.resolve({ watch }), signal: new AbortController().signal };
    const drain = { names: new Map([["n1", "m2"]]), force: false, hasMovedVolumes: false };
    await assert.rejects(
      untilDrained(context as unknown as Context, drain, () => undefined),
      /no suitable node/,
    );
    return clock.now();
  };
  assert.deepEqual([await waitedMs(1), await waitedMs(2)], [3_000, 12_250]);
});
