// Tests the retention of finished tasks by count, size and age, and the removal of lost workers after a timeout.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import { expiredTasks, slotsSharing } from "../../../../../manager/mechanisms/orchestrator/task-history.ts";
import { TimerBuckets } from "../../../../../manager/mechanisms/orchestrator/timer-buckets.ts";
import { validateClusterSpec } from "../../../../../manager/mechanisms/validation/node.ts";
import {
  Cluster,
  ManagerStatus,
  Node,
  Service,
  Task,
  TaskStatus,
  NodeStatus_State,
} from "../../../../../proto/gen/objects.ts";
import {
  ClusterSpec,
  DisconnectPolicy_Action,
  NodeRole,
  RestartPolicy,
  ServiceSpec,
} from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeCluster,
  normalizeNode,
  normalizeService,
  normalizeServiceSpec,
  normalizeTask,
} from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const DAY_MS = 86_400_000;

const bytesOf = (tasks: readonly NormalizedTask[]): number =>
  tasks.reduce((sum, task) => sum + Task.encode(task).finish().byteLength, 0);

function specOf(replicas: number, change: Partial<NormalizedServiceSpec> = {}): NormalizedServiceSpec {
  const base = normalizeServiceSpec(ServiceSpec.create({ name: "web" }));
  const restart = RestartPolicy.create({ delayMs: 0 });
  const mode: NormalizedServiceSpec["mode"] = { $case: "replicated", value: { replicas } };
  return { ...base, mode, task: { ...base.task, restart }, ...change };
}

function cluster(settings: Partial<ClusterSpec>, spec: NormalizedServiceSpec = specOf(2)): FakeCluster {
  const fake = new FakeCluster();
  fake.commit((tx) =>
    tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", spec: { ...ClusterSpec.create(), ...settings } }))),
  );
  for (const id of ["n1", "n2"]) fake.addNode(id);
  fake.createService("s1", spec);
  fake.settle();
  return fake;
}

function change(fake: FakeCluster, settings: Partial<ClusterSpec>): void {
  fake.commit((tx) => {
    const found = tx.clusters.get("c1");
    if (found !== undefined) tx.clusters.update({ ...found, spec: { ...found.spec, ...settings } });
  });
}

/** Runs until nothing is left to do at the current time. */
function quiet(fake: FakeCluster): void {
  while (fake.run() || fake.step());
}

/** Fails a slot's task the given number of times. */
function fail(fake: FakeCluster, slot: number, times: number): void {
  for (let time = 0; time < times; time += 1) {
    const task = fake.running("s1").find((each) => each.slot === slot);
    assert.ok(task);
    fake.report(task, TaskState.FAILED, "it ended");
    quiet(fake);
  }
}

const ended = (fake: FakeCluster): readonly NormalizedTask[] =>
  fake.tasksOf("s1").filter(({ status }) => isTerminal(status.state));

/** A slot's tasks, each with its state and end time. */
const slotTasks = fc
  .array(
    fc.record({
      kind: fc.constantFrom("ended", "stopping", "running"),
      endedAtMs: fc.nat(1_000),
      errorBytes: fc.nat(400),
    }),
    { maxLength: 12 },
  )
  .map((all) =>
    all.map(({ kind, endedAtMs, errorBytes }, index) =>
      normalizeTask(
        Task.create({
          id: `t${index}`,
          serviceId: "s1",
          slot: 1,
          generation: index + 1,
          desiredState: kind === "running" ? TaskState.RUNNING : TaskState.SHUTDOWN,
          status: TaskStatus.create({
            state: kind === "ended" ? TaskState.FAILED : TaskState.RUNNING,
            error: "x".repeat(errorBytes),
          }),
          endedAtMs: kind === "ended" ? endedAtMs + 1 : 0,
        }),
      ),
    ),
  );
const boundsOf = fc.record({ tasksMax: fc.nat(8), bytesMax: fc.nat(4_000), ageMaxMs: fc.nat(1_200) });

test("a slot's retained tasks meet every limit, and each pruned task would exceed one", async () => {
  await fc.assert(
    fc.property(slotTasks, boundsOf, fc.integer({ min: 1, max: 4 }), fc.nat(2_000), (tasks, bounds, slots, now) => {
      const { forgotten, next } = expiredTasks(tasks, { bounds, slots, now });
      const isMovable = (task: NormalizedTask): boolean =>
        isTerminal(task.status.state) && !wantsToRun(task.desiredState) && task !== tasks.at(-1);
      assert.ok(forgotten.every(isMovable), "only what is over, and never the newest");
      const left = tasks.filter((task) => !forgotten.includes(task));
      const history = left.filter(isMovable);
      assert.ok(history.length === 0 || left.length <= Math.max(1, bounds.tasksMax), "by count");
      assert.ok(bytesOf(history) <= bounds.bytesMax / slots, "in bytes");
      assert.ok(
        history.every(({ endedAtMs }) => endedAtMs + bounds.ageMaxMs > now),
        "in age",
      );
      const due = history.map(({ endedAtMs }) => endedAtMs + bounds.ageMaxMs);
      assert.equal(next, due.length === 0 ? null : Math.min(...due));
      for (const task of forgotten) {
        const newer = tasks.slice(tasks.indexOf(task)).filter(isMovable);
        const isTooOld = task.endedAtMs + bounds.ageMaxMs <= now;
        const isTooMuch = bytesOf(newer) > bounds.bytesMax / slots;
        assert.ok(isTooOld || isTooMuch || tasks.length > Math.max(1, bounds.tasksMax), "it had to go");
      }
    }),
    { numRuns: 500 },
  );
});

test("a service's slots share its byte budget according to its spec", () => {
  const service = (mode: ServiceSpec["mode"]): ReturnType<typeof normalizeService> =>
    normalizeService(Service.create({ spec: ServiceSpec.create({ mode }) }));
  assert.equal(slotsSharing(service({ $case: "replicated", value: { replicas: 4 } }), 9), 4);
  assert.equal(slotsSharing(service({ $case: "replicated", value: { replicas: 0 } }), 9), 1);
  assert.equal(slotsSharing(service({ $case: "global", value: {} }), 9), 9);
});

test("a service's history stays within its byte budget, whichever tasks fail", () => {
  const bytes = 4_000;
  const fake = cluster({ taskHistoryLimit: 100, taskHistoryBytes: bytes });
  fail(fake, 1, 30);
  fail(fake, 2, 30);
  assert.ok(bytesOf(ended(fake)) <= bytes);
  assert.ok(ended(fake).length >= 4, "as much as there is room for");
  change(fake, { taskHistoryBytes: 0 });
  fake.settle();
  assert.equal(ended(fake).length, 0);
});

test("old finished tasks are pruned in an idle cluster, even under a new leader", () => {
  for (const isNew of [false, true]) {
    const fake = cluster({ taskHistoryAgeMs: 10 * DAY_MS });
    fail(fake, 1, 2);
    fake.nowMs += 4 * DAY_MS;
    fail(fake, 1, 1);
    assert.equal(ended(fake).length, 3);
    fake.nowMs += 5 * DAY_MS;
    quiet(fake);
    assert.equal(ended(fake).length, 3);
    if (isNew) fake.newLeader();
    fake.nowMs += DAY_MS + 3_600_000;
    quiet(fake);
    assert.equal(ended(fake).length, 1);
    change(fake, { taskHistoryAgeMs: DAY_MS });
    quiet(fake);
    assert.equal(ended(fake).length, 0);
    assert.equal(fake.running("s1").length, 2);
  }
});

test("a slot's newest task is kept at any age, because it records that the slot has run", () => {
  const base = specOf(1);
  const restart = RestartPolicy.create({ condition: 2 });
  const fake = cluster({ taskHistoryAgeMs: DAY_MS }, { ...base, task: { ...base.task, restart } });
  const [task] = fake.running("s1");
  assert.ok(task);
  fake.report(task, TaskState.COMPLETE);
  fake.settle();
  fake.nowMs += 30 * DAY_MS;
  fake.newLeader();
  fake.settle();
  assert.deepEqual(
    fake.tasksOf("s1").map(({ id }) => id),
    [task.id],
  );
});

test("a timetable wakes each key at its time or a little later, and never before", async () => {
  await fc.assert(
    fc.property(fc.array(fc.record({ key: fc.string(), at: fc.nat(10_000) }), { maxLength: 40 }), (all) => {
      const table = new TimerBuckets();
      const grainMs = 500;
      for (const { key, at } of all) table.add(key, { at, grainMs });
      const woken = new Map<string, number>();
      for (let now = table.next(); now !== null; now = table.next())
        for (const key of table.take(now)) woken.set(`${key} ${Math.ceil(now / grainMs)}`, now);
      for (const { key, at } of all) {
        const time = woken.get(`${key} ${Math.ceil(at / grainMs)}`);
        assert.ok(time !== undefined && time >= at && time < at + grainMs);
      }
    }),
    { numRuns: 100 },
  );
});

test("a worker that is down for the configured time is removed, and its tasks run elsewhere", () => {
  const fake = cluster({ nodePruneAfterMs: DAY_MS });
  fake.setState("n1", NodeStatus_State.DOWN);
  quiet(fake);
  fake.nowMs += DAY_MS / 2;
  fake.newLeader();
  quiet(fake);
  assert.ok(fake.view.nodes.get("n1") !== undefined);
  fake.nowMs += DAY_MS / 2;
  quiet(fake);
  assert.equal(fake.view.nodes.get("n1"), undefined);
  assert.equal(fake.running("s1").length, 2);
  assert.ok(fake.tasksOf("s1").every(({ nodeId, desiredState }) => nodeId === "n2" || !wantsToRun(desiredState)));
});

test("no node is removed without a timeout, and a timeout set later applies to nodes that are already down", () => {
  const fake = cluster({});
  fake.setState("n1", NodeStatus_State.DOWN);
  fake.nowMs += 365 * DAY_MS;
  fake.settle();
  assert.ok(fake.view.nodes.get("n1") !== undefined);
  change(fake, { nodePruneAfterMs: DAY_MS });
  fake.settle();
  assert.equal(fake.view.nodes.get("n1"), undefined);
});

test("never removes managers, nodes that return, or nodes that a service waits for", () => {
  const kept = specOf(2, { onDisconnect: { action: DisconnectPolicy_Action.KEEP, replaceAfterMs: 0 } });
  const fake = cluster({ nodePruneAfterMs: DAY_MS }, kept);
  for (const id of ["m1", "back"]) fake.addNode(id);
  fake.changeNode("m1", (node) => ({
    ...node,
    role: NodeRole.MANAGER,
    spec: { ...node.spec, role: NodeRole.MANAGER },
  }));
  for (const id of ["n1", "m1", "back"]) fake.setState(id, NodeStatus_State.DOWN);
  fake.nowMs += DAY_MS / 2;
  fake.setState("back", NodeStatus_State.READY);
  fake.nowMs += 30 * DAY_MS;
  fake.settle();
  for (const id of ["n1", "m1", "back"]) assert.ok(fake.view.nodes.get(id) !== undefined, id);
  // The node is removed once no service waits for its task.
  fake.updateService("s1", (spec) => ({ ...spec, onDisconnect: { action: 0, replaceAfterMs: 0 } }));
  fake.settle();
  assert.equal(fake.view.nodes.get("n1"), undefined);
  assert.ok(fake.view.nodes.get("m1") !== undefined);
});

test("a node that got a certificate but never registered is removed after ten minutes, unless it is a manager", () => {
  const fake = cluster({});
  for (const id of ["ghost", "late", "m1"]) {
    fake.addNode(id);
    fake.changeNode(id, (node) => ({ ...node, description: normalizeNode(Node.create()).description }));
    fake.setState(id, NodeStatus_State.UNKNOWN);
  }
  const managerStatus = ManagerStatus.create({ addr: "10.0.0.1:2377" });
  fake.changeNode("m1", (node) => ({ ...node, role: NodeRole.MANAGER, managerStatus }));
  const there = (): readonly string[] => ["ghost", "late", "m1"].filter((id) => fake.view.nodes.get(id) !== undefined);
  fake.run();
  fake.nowMs += 599_000;
  // Being marked down does not restart the timeout.
  fake.setState("ghost", NodeStatus_State.DOWN);
  fake.run();
  assert.deepEqual(there(), ["ghost", "late", "m1"]);
  fake.changeNode("late", (node) => ({ ...node, description: { ...node.description, hostname: "late" } }));
  fake.run();
  fake.nowMs += 1_000;
  fake.settle();
  assert.deepEqual(there(), ["late", "m1"]);
});

test("in random runs, only workers that were down long enough are removed", async () => {
  const ids = ["n1", "n2", "m1"] as const;
  const step = fc.oneof(
    fc.record({
      kind: fc.constant("state" as const),
      id: fc.constantFrom(...ids),
      to: fc.constantFrom(NodeStatus_State.DOWN, NodeStatus_State.READY, NodeStatus_State.UNKNOWN),
    }),
    fc.record({ kind: fc.constant("wait" as const), ms: fc.nat(DAY_MS) }),
    fc.record({ kind: fc.constant("leader" as const) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const fake = cluster({ nodePruneAfterMs: DAY_MS });
      fake.addNode("m1");
      fake.changeNode("m1", (node) => ({ ...node, role: NodeRole.MANAGER }));
      for (const each of steps) {
        if (each.kind === "wait") fake.nowMs += each.ms;
        else if (each.kind === "leader") fake.newLeader();
        else if (fake.view.nodes.get(each.id)?.status.state !== each.to) fake.setState(each.id, each.to);
        const due = ids.filter((id) => {
          const status = fake.view.nodes.get(id)?.status;
          const isLost = status?.state === NodeStatus_State.DOWN && (status.downAtMs ?? 0) + DAY_MS <= fake.nowMs;
          return id !== "m1" && isLost;
        });
        const before = ids.filter((id) => fake.view.nodes.get(id) !== undefined);
        while (fake.run());
        const after = ids.filter((id) => fake.view.nodes.get(id) !== undefined);
        assert.deepEqual(
          before.filter((id) => !after.includes(id)),
          due,
        );
      }
    }),
    { numRuns: 40 },
  );
});

test("rejects invalid settings, naming the field", () => {
  const refusal = (settings: Partial<ClusterSpec>): string => {
    try {
      validateClusterSpec({ ...ClusterSpec.create(), ...settings });
      return "";
    } catch (error) {
      return error instanceof Error ? error.message : "";
    }
  };
  assert.equal(refusal({ nodePruneAfterMs: 60_000, taskHistoryBytes: 0, taskHistoryAgeMs: 0 }), "");
  assert.match(
    refusal({ nodePruneAfterMs: 59_999 }),
    /^node_prune_after 59\.999s is not valid: it must be 0 \(never\) or from 1m0s to 87600h0m0s$/,
  );
  assert.match(refusal({ taskHistoryBytes: -1 }), /^task_history_bytes -1 is not valid/);
  assert.match(refusal({ taskHistoryAgeMs: -1 }), /^task_history_age -1ms is not valid/);
});

test("takes a limited number of simultaneously due keys, and the others stay due", () => {
  const table = new TimerBuckets();
  for (let key = 0; key < 25; key += 1) table.add(`${key}`, { at: key % 2, grainMs: 1 });
  const taken = [table.take(1, 10), table.take(1, 10)];
  assert.deepEqual([taken[0]?.length, taken[1]?.length, table.next()], [10, 10, 1]);
  const rest = table.take(1, 10);
  assert.equal(new Set([...taken.flat(), ...rest]).size, 25);
  assert.equal(table.next(), null);
});
