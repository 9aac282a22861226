// Tests the caps on a deployer's replicas, CPU and memory, and the exclusion of managers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { CronSchedule_Concurrency, NodeRole, UpdateConfig_Order } from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { routed } from "../../../../../support/clusters/canary-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { Bench, type Fields, assertDenied, replicas, service } from "./support/bench.ts";

const MIB = 1_048_576;
const named = (name: string, count: number): NormalizedServiceSpec => service({}, {}, { name, ...replicas(count) });
const job = (value: Fields): Fields => ({ mode: { $case: "replicatedJob", value } });
const overlapping = { expression: "@hourly", concurrency: CronSchedule_Concurrency.ALLOW };

const COUNTS: readonly (readonly [string, number, Fields])[] = [
  ["replicas", 4, replicas(4)],
  ["a start-first update", 6, { ...replicas(4), update: { order: UpdateConfig_Order.START_FIRST, parallelism: 2 } }],
  [
    "a start-first rollback of all",
    8,
    { ...replicas(4), rollback: { order: UpdateConfig_Order.START_FIRST, parallelism: 0 } },
  ],
  ["an autoscaling maximum", 7, { ...replicas(1), autoscale: { min: 1, max: 7, nanoCpus: 1e9 } }],
  ["a global service", 3, { mode: { $case: "global", value: {} } }],
  ["a global job", 3, { mode: { $case: "globalJob", value: {} } }],
  ["a job", 2, job({ totalCompletions: 50, maxConcurrent: 2 })],
  ["overlapping runs", 20, job({ totalCompletions: 2, schedule: overlapping })],
];

for (const [title, count, fields] of COUNTS)
  test(`${title} count as ${count} tasks`, async () => {
    const bench = await Bench.open();
    const spec = service({}, {}, fields);
    const pattern = new RegExp(`replicas: the user's stacks would total ${count}, and the limit is ${count - 1}`);
    bench.limit({ replicas: count - 1 });
    await assertDenied(bench.ci.planService({ id: "", spec }, LOCAL), pattern);
    await assertDenied(bench.create(spec), pattern);
    bench.limit({ replicas: count });
    await bench.create(spec);
  });

test("over the limit, services can shrink and change but not grow", async () => {
  const bench = await Bench.open();
  await bench.create(named("shop_a", 5));
  await bench.create(named("shop_b", 1));
  bench.limit({ replicas: 3 });
  await bench.update(named("shop_a", 4));
  await bench.update(service({ image: "web:2" }, {}, { name: "shop_b" }));
  await assertDenied(bench.update(named("shop_b", 2)), /would total 6/);
  await bench.update(named("shop_a", 1));
  await bench.update(named("shop_b", 2));
});

test("a cap on CPU or memory needs limits, and counts reservations and canaries", async () => {
  const bench = await Bench.open();
  const sized = (mebibytes: number, count: number, more: Fields = {}): NormalizedServiceSpec =>
    service({}, { limits: { nanoCpus: 1e8, memoryBytes: mebibytes * MIB, ...more } }, replicas(count));
  bench.limit({ nanoCpus: 1e9, memoryBytes: 100 * MIB });
  await assertDenied(bench.create(service()), /needs --limit-cpu.*\n.*needs --limit-memory/);
  await assertDenied(bench.create(sized(10, 1, { memorySwapBytes: -1 })), /swap/);
  await assertDenied(bench.create(sized(10, 2, { nanoCpus: 1e9 })), /CPUs: the user's stacks would total 2/);
  await assertDenied(bench.create(sized(60, 2)), /memory: the user's stacks would total 120/);
  await assertDenied(bench.create(service({}, { ...sized(10, 1).task, reservations: { nanoCpus: 2e9 } })), /CPUs/);
  await bench.create(sized(100, 1));
  await assertDenied(bench.update(sized(10, 10), { canary: 1 }), /memory: the user's stacks would total 1000/);
  await bench.update(sized(10, 10));
});

test("the extra tasks of a traffic canary count for as long as it lasts", async () => {
  const bench = await Bench.open();
  bench.allow("host=web.example.com");
  bench.limit({ replicas: 5 });
  const spec = routed(service({}, {}, replicas(4)));
  await bench.create(spec);
  bench.fake.settle();
  const next = { ...spec, task: { ...spec.task, forceUpdate: 1 } };
  await assertDenied(bench.update(next, { trafficCanary: { share: 0.5 } }), /would total 6/);
  await bench.update(next, { trafficCanary: { share: 0.1 } });
  await assertDenied(bench.create(named("shop_c", 1)), /would total 6/);
});

test("a deploy may move replicas between services, and holds its share until it ends", async () => {
  const bench = await Bench.open();
  const stack = (a: number, b: number): StackSpec => ({
    ...StackSpec.create({ name: "shop" }),
    services: [named("shop_a", a), named("shop_b", b)].map((spec) => ({ ...StackService.create(), spec })),
  });
  bench.limit({ replicas: 4 });
  for (const dryRun of [true, false]) await assertDenied(bench.submit(stack(3, 2), { dryRun }), /would total 5/);
  await bench.submit(stack(3, 1));
  await assertDenied(bench.create(named("shop_c", 1)), /would total 5/);
  bench.finish();
  await bench.submit(stack(1, 3));
});

/** Service shop_web ran with 3 replicas, and now has `count` and this image. The stack gives it one. */
async function scaledDown(image: string, count: number): Promise<{ bench: Bench; stack: StackSpec }> {
  const bench = await Bench.open();
  await bench.create(service({}, {}, replicas(3)));
  bench.fake.settle();
  await bench.update(service({ image }, {}, replicas(count)));
  bench.fake.settle();
  bench.limit({ replicas: 2 });
  const services = [{ ...StackService.create(), spec: service({ image: "web:3" }) }];
  return { bench, stack: { ...StackSpec.create({ name: "shop" }), services } };
}

test("a deploy counts the version that its rollback would restore", async () => {
  const { bench, stack } = await scaledDown("stuck:2", 1);
  await assertDenied(bench.submit(stack), /would total 3/);
  bench.limit({ replicas: 3 });
  await bench.submit(stack);
  await assertDenied(bench.create(named("shop_c", 1)), /would total 4/);
});

test("a failed deploy does not undo an earlier scaling to zero", async () => {
  const { bench, stack } = await scaledDown("web:1", 0);
  const { spec } = bench.service("shop_web");
  bench.fake.fate = (task) => (task.spec.container.image === "web:3" ? TaskState.REJECTED : undefined);
  await bench.submit(stack);
  bench.finish();
  assert.deepEqual(bench.service("shop_web").spec.mode, spec.mode);
});

test("a user who is excluded from managers gets a constraint, and cannot roll back to a spec without it", async () => {
  const bench = await Bench.open();
  for (const id of ["n1", "n2", "n3"])
    bench.fake.changeNode(id, (node) => ({
      ...node,
      spec: { ...node.spec, role: id === "n3" ? NodeRole.WORKER : NodeRole.MANAGER },
      role: id === "n3" ? NodeRole.WORKER : NodeRole.MANAGER,
    }));
  await bench.createAsAdmin(service());
  bench.limit({ excludeManagers: true });
  await bench.update(service({ image: "web:2" }, {}, replicas(3)));
  bench.fake.settle();
  assert.deepEqual(
    bench.fake.running(bench.service("shop_web").id).map(({ nodeId }) => nodeId),
    ["n3", "n3", "n3"],
  );
  await assertDenied(bench.update(service(), { rollbackTo: 1 }), /needs the constraint node.role!=manager/);
});

test("a user who requires user namespaces gets them, on nodes that have them, and cannot go back", async () => {
  const bench = await Bench.open();
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", needsLevel: 3 }))));
  for (const id of ["n1", "n2", "n3"])
    bench.fake.changeNode(id, (node) => ({
      ...node,
      description: { ...node.description, engineVersion: "0.3.0", userNamespaces: id === "n2" },
    }));
  await bench.createAsAdmin(service());
  bench.limit({ requireUserns: true });
  await bench.update(service({ image: "web:2" }, {}, replicas(3)));
  bench.fake.settle();
  const tasks = bench.fake.running(bench.service("shop_web").id);
  assert.deepEqual(
    tasks.map(({ nodeId, spec }) => `${nodeId} ${spec.container.usernsMode}`),
    ["n2 private", "n2 private", "n2 private"],
  );
  await assertDenied(bench.update(service(), { rollbackTo: 1 }), /needs --userns private/);
  await assertDenied(bench.update(service({ usernsMode: "host" })), /host's user namespace requires the admin role/);
});

test("a CPU limit counts as the kernel's smallest quota", async () => {
  const bench = await Bench.open();
  bench.limit({ nanoCpus: 1e9 });
  await assertDenied(bench.create(service({}, { limits: { nanoCpus: 1e6 } }, replicas(1_000))), /would total 10,/);
});

test("tasks that do not stop cannot pile up beyond the limit", async () => {
  const bench = await Bench.open();
  bench.limit({ replicas: 2 });
  await assertDenied(bench.create(service({ stopGraceMs: 3_600_000 })), /stop grace period/);
  bench.fake.fate = ({ status }) => (status.state === TaskState.RUNNING ? status.state : undefined);
  for (const name of ["shop_a", "shop_b"]) {
    await bench.create(named(name, 2));
    bench.until(() => bench.running()[name]?.length === 2);
    await bench.ci.removeService({ ref: name }, LOCAL);
    bench.fake.run();
  }
  await assertDenied(bench.create(named("shop_c", 2)), /tasks that are still stopping total 4/);
  bench.fake.fate = () => undefined;
  bench.fake.settle();
  await bench.create(named("shop_c", 2));
});
