// Tests rebalancing. Tasks move to less loaded nodes one at a time without reducing the running count, and the process
// terminates within its limits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import { rebalance } from "../../../../../manager/lifecycle/services/rebalance.ts";
import { planMoves } from "../../../../../manager/mechanisms/orchestrator/rebalance-plan.ts";
import { LoadBook } from "../../../../../manager/mechanisms/placement/load-book.ts";
import { NodeSpec_Availability, ServiceSpec, type RebalancePolicy } from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeServiceSpec,
} from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { pullProgress } from "../../../../../proto/model/task/status.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const { ACTIVE, PAUSE } = NodeSpec_Availability;

function spec(name: string, replicas: number, rebalance?: RebalancePolicy): NormalizedServiceSpec {
  return normalizeServiceSpec({
    ...ServiceSpec.create({ name }),
    mode: { $case: "replicated", value: { replicas } },
    ...(rebalance === undefined ? {} : { rebalance }),
  });
}

/** Puts all tasks of the services on the first node, then brings the other nodes back. */
function crowded(nodes: number, replicas: readonly number[], policy?: RebalancePolicy): FakeCluster {
  const fake = new FakeCluster();
  for (let node = 1; node <= nodes; node += 1) fake.addNode(`n${node}`);
  for (let node = 2; node <= nodes; node += 1) fake.setAvailability(`n${node}`, PAUSE);
  for (const [index, count] of replicas.entries())
    fake.createService(`s${index + 1}`, spec(`s${index + 1}`, count, policy));
  fake.settle();
  for (let node = 2; node <= nodes; node += 1) fake.setAvailability(`n${node}`, ACTIVE);
  return fake;
}

function allow(fake: FakeCluster, id: string, movesLeft: number): void {
  fake.commit((tx) => {
    const service = tx.services.get(id);
    if (service !== undefined) tx.services.update({ ...service, movesLeft });
  });
}

function counts(fake: FakeCluster, id: string): readonly number[] {
  const nodes = fake.view.nodes
    .all()
    .map((node) => node.id)
    .sort();
  return nodes.map((node) => fake.running(id).filter((task) => task.nodeId === node).length);
}

/** Tracks the minimum of serving tasks and the maximum of starting tasks after any run of the passes. */
function watched(fake: FakeCluster, id: string): { fewest: number; most: number } {
  const seen = { fewest: fake.running(id).length, most: 0 };
  fake.afterRun = () => {
    seen.fewest = Math.min(seen.fewest, fake.running(id).length);
    seen.most = Math.max(
      seen.most,
      fake.wanted(id).filter((task) => task.replaces !== "" && task.status.state < TaskState.RUNNING).length,
    );
  };
  return seen;
}

test("spreads tasks evenly within the allowed moves, one at a time and with no loss of replicas", () => {
  const fake = crowded(3, [6]);
  const seen = watched(fake, "s1");
  allow(fake, "s1", 100);
  fake.settle();
  assert.deepEqual(counts(fake, "s1"), [2, 2, 2]);
  assert.deepEqual(seen, { fewest: 6, most: 1 });
  assert.equal(fake.service("s1").movesLeft, 0, "what is not needed is given back");
});

test("moves no more tasks than allowed, and none without a request", () => {
  const fake = crowded(3, [6]);
  fake.settle();
  assert.deepEqual(counts(fake, "s1"), [6, 0, 0]);
  allow(fake, "s1", 2);
  fake.settle();
  assert.deepEqual(counts(fake, "s1"), [4, 1, 1]);
});

test("reports the moves in advance, and why a service is not moved", async () => {
  const fake = crowded(2, [4]);
  const deps = { store: fake.store, clock: new ManualClock() };
  const context = { caller: { kind: "local" }, signal: new AbortController().signal } as const;
  const { moves } = await rebalance(deps, { refs: ["s1"], maxMoves: 1, dryRun: true }, context);
  assert.deepEqual(moves, [
    {
      taskId: moves[0]?.taskId,
      taskName: "s1.1",
      from: "host-n1",
      to: "host-n2",
      reason: "4 tasks of s1 here, 0 there",
    },
  ]);
  assert.equal(fake.service("s1").movesLeft, 0);
  await rebalance(deps, { refs: [], maxMoves: 1, dryRun: false }, context);
  assert.equal(fake.service("s1").movesLeft, 1);
  fake.scale("s1", 5);
  await assert.rejects(rebalance(deps, { refs: ["s1"], maxMoves: 0, dryRun: false }, context), {
    code: "FailedPrecondition",
    message:
      "service s1 cannot be rebalanced: 4 of its 5 tasks are running, or a move is in progress; wait until all are running",
  });
});

test("services of one task each are spread over the nodes too", () => {
  const fake = crowded(3, [1, 1, 1, 1, 1, 1]);
  for (let index = 1; index <= 6; index += 1) allow(fake, `s${index}`, 1);
  fake.settle();
  const loads = ["n1", "n2", "n3"].map(
    (id) => fake.view.tasks.byNode(id).filter((task) => task.desiredState <= TaskState.RUNNING).length,
  );
  assert.deepEqual([...loads].sort(), [2, 2, 2]);
});

test("a service that opts in is rebalanced automatically, at its configured moves per minute", () => {
  const fake = crowded(2, [6], { automatic: true, movesPerMinute: 2 });
  const startedMs = fake.nowMs;
  fake.settle();
  assert.deepEqual(counts(fake, "s1"), [3, 3]);
  assert.ok(fake.nowMs - startedMs >= 60_000, "three moves at two a minute take a minute");
});

test("abandons a move whose task does not start, and the old task keeps running", () => {
  const fake = crowded(2, [4]);
  const before = fake.running("s1").map((task) => task.id);
  fake.fate = (task) =>
    task.cause === "rebalance" && task.status.state === TaskState.STARTING ? TaskState.STARTING : undefined;
  allow(fake, "s1", 3);
  fake.settle();
  assert.deepEqual(
    fake.wanted("s1").map((task) => task.id),
    before,
  );
  assert.equal(fake.service("s1").movesLeft, 0);
});

test("the last requested move is also abandoned, even by a new leader, and blocks no other service", () => {
  for (const isNew of [false, true]) {
    const fake = crowded(2, [4, 4]);
    fake.fate = (task) =>
      task.cause === "rebalance" && task.serviceId === "s1" && task.status.state === TaskState.ASSIGNED
        ? TaskState.ASSIGNED
        : undefined;
    allow(fake, "s1", 1);
    while (!fake.wanted("s1").some(({ cause }) => cause === "rebalance")) assert.ok(fake.run() || fake.step());
    if (isNew) fake.newLeader();
    fake.settle();
    assert.equal(fake.wanted("s1").length, 4);
    allow(fake, "s2", 2);
    fake.settle();
    assert.deepEqual(counts(fake, "s2"), [2, 2]);
  }
});

test("a move is not abandoned while its image pull makes progress", () => {
  const fake = crowded(2, [4]);
  fake.fate = (task) =>
    task.cause === "rebalance" && task.status.state === TaskState.ASSIGNED ? task.status.state : undefined;
  allow(fake, "s1", 2);
  const moved = (): NormalizedTask | undefined => fake.wanted("s1").find(({ cause }) => cause === "rebalance");
  while (moved()?.status.state !== TaskState.ASSIGNED) assert.ok(fake.run() || fake.step());
  const pull = (done: number): void => {
    const task = moved();
    assert.ok(task, `it is given up after ${done} minutes`);
    const progress = pullProgress({ done: done * 1_000_000, total: 9_000_000 });
    fake.commit((tx) =>
      tx.tasks.update({ ...task, status: { ...task.status, state: TaskState.PREPARING, ...progress } }),
    );
    fake.run();
  };
  for (let minute = 1; minute < 5; minute += 1) {
    pull(minute);
    fake.nowMs += 59_000;
    fake.run();
  }
  assert.ok(moved());
  fake.nowMs += 1_000;
  fake.run();
  assert.equal(moved(), undefined, "nothing more came for a minute");
});

test("a plan terminates, respects its move limit, and never makes the nodes less balanced", async () => {
  const property = fc.property(
    fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 4 }),
    fc.integer({ min: 2, max: 5 }),
    fc.integer({ min: 1, max: 40 }),
    (replicas, nodes, max) => {
      const fake = crowded(nodes, replicas);
      const services = replicas.map((_, index) => fake.service(`s${index + 1}`));
      const moves = planMoves(fake.view, { book: LoadBook.of(fake.view), services, max, now: fake.nowMs });
      assert.ok(moves.length <= max);
      const at = new Map(
        fake.view.tasks.all().map((task) => [task.id, { service: task.serviceId, node: task.nodeId }]),
      );
      const squares = (): number => {
        const own = new Map<string, number>();
        const all = new Map<string, number>();
        for (const { service, node } of at.values()) {
          own.set(`${service}/${node}`, (own.get(`${service}/${node}`) ?? 0) + 1);
          all.set(node, (all.get(node) ?? 0) + 1);
        }
        const sum = (map: ReadonlyMap<string, number>): number =>
          [...map.values()].reduce((total, n) => total + n * n, 0);
        return sum(own) * 1_000_000 + sum(all);
      };
      for (const { task, to } of moves) {
        const before = squares();
        at.set(task.id, { service: task.serviceId, node: to.id });
        assert.ok(squares() < before);
      }
      for (const { id } of services) allow(fake, id, max);
      fake.settle();
      if (max < 40) return;
      for (const { id } of services) {
        const spread = counts(fake, id);
        assert.ok(Math.max(...spread) - Math.min(...spread) <= 1, `${id}: ${spread.join(" ")}`);
      }
    },
  );
  await fc.assert(property, { numRuns: 25 });
});
