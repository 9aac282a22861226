// Tests how a user's pages share a watch and views, and what they show when the daemon fails or the user changes.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { DaemonClient } from "../../../../deploy/client/client.ts";
import type { ViewState } from "../../../../deploy/dashboard/api/protocol.ts";
import type { ClusterStatus } from "../../../../deploy/dashboard/api/status.ts";
import { Account } from "../../../../deploy/dashboard/server/account.ts";
import { Budget } from "../../../../deploy/dashboard/server/cluster/budget.ts";
import type { ViewContext } from "../../../../deploy/dashboard/server/handlers.ts";
import { watch } from "../../../../manager/features/streams/watch.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import type { WatchRequest } from "../../../../proto/gen/control.ts";
import { addNode, addTask, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

async function setUp(t: TestContext) {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addTask(store, "t1");
  const daemon = { watches: new Set<AbortSignal>(), loads: 0, stacks: ["shop"], error: undefined as Error | undefined };
  const answer = <T>(value: T) => (daemon.error ? Promise.reject(daemon.error) : Promise.resolve(value));
  const control = {
    getCluster: () => answer({ id: "c1" }),
    getCurrentUser: () => answer({ id: "u1", spec: { name: "ci", role: 1, stacks: daemon.stacks } }),
    watch(request: WatchRequest, { signal }: { signal: AbortSignal }) {
      daemon.watches.add(signal);
      return watch({ clock, store }, request, { caller: { kind: "local" }, signal });
    },
  };
  const client = { control: () => Promise.resolve(control), local: () => Promise.resolve({}) };
  const load = ({ snapshot }: ViewContext) => {
    daemon.loads += 1;
    return [...snapshot.tasks.keys()].sort();
  };
  const account = new Account(
    { cluster: "test", connect: () => client as unknown as DaemonClient, env: undefined, signal: t.signal },
    {
      clock,
      budget: new Budget(clock),
      views: {
        tasks: { load },
        objects: { load: ({ snapshot }: ViewContext) => [...snapshot.tasks.values()] },
        polled: { load, everyMs: 1_000, perNodeMs: 500, dependsOn: () => [] },
      },
      streams: {},
    },
  );
  const open = <T>(name: string) => {
    const page = { states: [] as ViewState<T>[], stop: new AbortController(), ended: "" };
    void (async () => {
      for await (const state of account.view({ name, params: {} }, page.stop.signal))
        page.states.push(state as ViewState<T>);
    })().catch((error: unknown) => (page.ended = String(error)));
    return page;
  };
  const pass = async (ms: number) => {
    await settled();
    await clock.advance(ms);
    await settled();
  };
  return { account, daemon, open, pass, store };
}

test("pages share one watch and one load, and the watch ends soon after the last page", async (t) => {
  const { daemon, open, pass, store } = await setUp(t);
  const pages = [open("tasks"), open("tasks"), open("tasks")];
  await pass(500);
  await addTask(store, "t2");
  await pass(500);
  for (const { states } of pages) assert.deepEqual(states, [{ value: ["t1"] }, { value: ["t1", "t2"] }]);
  assert.equal(daemon.loads, 2);
  const aborted = () => [...daemon.watches].map((signal) => signal.aborted);
  for (const { stop } of pages) stop.abort();
  await pass(9_000);
  assert.deepEqual(aborted(), [false]);
  await pass(1_000);
  assert.deepEqual(aborted(), [true]);
});

test("a short interruption is not reported, and a long one keeps the last state until it ends", async (t) => {
  const { daemon, open, pass, store } = await setUp(t);
  const [status, tasks] = [open<ClusterStatus>("status"), open("tasks")];
  const state = () => status.states.at(-1)?.value?.state;
  await pass(500);
  daemon.error = new SwarmError("Unavailable", "the cluster has no leader", { reason: because("no-leader") });
  await pass(4_000);
  assert.equal(state(), "live");
  await addTask(store, "t2");
  await pass(4_000);
  assert.equal(state(), "no-quorum");
  assert.deepEqual(tasks.states.at(-1), { value: ["t1"] });
  daemon.error = undefined;
  await pass(4_000);
  assert.equal(state(), "live");
  assert.deepEqual(tasks.states.at(-1), { value: ["t1", "t2"] });
});

test("what was read with earlier permissions is discarded", async (t) => {
  const { daemon, open, pass } = await setUp(t);
  const { states } = open("tasks");
  await pass(500);
  daemon.stacks = ["blog"];
  await pass(3_000);
  assert.deepEqual(states, [{ value: ["t1"] }, {}, { value: ["t1"] }]);
});

test("a user whom the daemon rejects is signed out with its reason", async (t) => {
  const { account, daemon, open, pass } = await setUp(t);
  const page = open("tasks");
  await pass(500);
  daemon.error = new SwarmError("Unauthenticated", "the credential was revoked");
  await pass(2_000);
  assert.equal(account.signal.reason, daemon.error);
  assert.match(page.ended, /the credential was revoked/);
});

test("a user who is signed out does not disturb another who shares the same objects", async (t) => {
  const [ann, bob] = [await setUp(t), await setUp(t)];
  const [first, second] = [ann.open<object[]>("objects"), bob.open<object[]>("objects")];
  for (const { pass } of [ann, bob]) await pass(500);
  ann.daemon.error = new SwarmError("Unauthenticated", "the credential was revoked");
  await ann.pass(2_000);
  await addTask(bob.store, "t2");
  await bob.pass(2_000);
  assert.match(first.ended, /revoked/);
  assert.deepEqual(
    second.states.map(({ value }) => value?.length),
    [1, 2],
  );
  assert.equal(second.states[1]?.value?.[0], first.states[0]?.value?.[0]);
});

test("a prefetch starts the watch that a page then uses, and ends it if no page opens", async (t) => {
  const { account, daemon, open, pass } = await setUp(t);
  const aborted = () => [...daemon.watches].map((signal) => signal.aborted);
  account.prefetch();
  await pass(10_000);
  assert.deepEqual(aborted(), [true]);
  account.prefetch();
  await pass(5_000);
  open("tasks");
  await pass(20_000);
  assert.deepEqual(aborted(), [true, false]);
});

test("a view that polls every node does so less often in a larger cluster", async (t) => {
  const { daemon, open, pass, store } = await setUp(t);
  open("polled");
  await pass(10_500);
  assert.equal(daemon.loads, 11);
  for (let index = 0; index < 10; index += 1) await addNode(store, `n${index}`);
  await pass(10_000);
  assert.equal(daemon.loads, 13);
});
