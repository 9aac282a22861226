// Tests when the autoscaler adds and removes replicas, with the real passes and simulated samples.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, RestoreHold } from "../../../../../proto/gen/objects.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeCluster,
} from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import {
  AutoscaleSimulation,
  SERVICE_ID,
  type Second,
  simulateDay,
  simulateStep,
} from "../../../../support/clusters/autoscale-simulation.ts";

const REQUESTS = "min=1,max=20,requests=100";
const CPU = "min=1,max=20,cpu=0.5";
const TO_ZERO = "min=0,max=5,requests=100,idle=1m";

const steps = ({ decisions }: AutoscaleSimulation): readonly number[] => decisions.map(({ to }) => to);
const withImage = (spec: NormalizedServiceSpec): NormalizedServiceSpec => ({
  ...spec,
  task: { ...spec.task, container: { ...spec.task.container, image: "web:2" } },
});

test("a simulated day has no oscillation, little overload and few spare replicas", () => {
  const day = simulateDay(1);
  assert.equal(day.oscillations, 0);
  assert.ok(day.decisions > 20 && day.decisions < 50, `${day.decisions} decisions`);
  assert.ok(day.overloadedSeconds <= 10, `${day.overloadedSeconds} s of overload`);
  assert.ok(day.costRatio < 1.2, `${day.costRatio} times the least cost`);
});

test("when the load rises five times, enough replicas are requested within four simulated seconds", () => {
  for (const metric of ["requests", "cpu"] as const)
    for (let seed = 1; seed <= 5; seed += 1) assert.ok(simulateStep(metric, seed) <= 4, `${metric}, seed ${seed}`);
});

test("a surge that is first measured in part gets all of its replicas without waiting for the average", () => {
  const simulation = AutoscaleSimulation.start("min=2,max=20,requests=20");
  simulation.run(60, { requests: 30 });
  simulation.run(2, { requests: 130 });
  simulation.run(3, { requests: 170 });
  assert.ok(simulation.replicas >= 9, `${simulation.replicas} replicas`);
});

test("steady load neither wakes the passes nor commits anything", () => {
  const simulation = AutoscaleSimulation.start(REQUESTS);
  const { version } = simulation.cluster.view;
  simulation.run(1_000, { requests: 150 });
  assert.deepEqual([simulation.wakes, simulation.cluster.view.version], [0, version]);
});

test("load slightly above the target adds a replica once it has lasted, and never more than max", () => {
  const simulation = AutoscaleSimulation.start("min=1,max=3,requests=100");
  simulation.run(20, { requests: 215 });
  assert.equal(simulation.replicas, 2);
  simulation.run(20, { requests: 215 });
  assert.equal(simulation.replicas, 3);
  simulation.run(5, { requests: 2_000 });
  assert.deepEqual(steps(simulation), [3]);
  assert.match(
    simulation.why,
    /now 3: the load needs 2\d replicas, but max is 3\nload: \d+ requests\/s at a target of 100/,
  );
});

test("replicas are removed after the delay, at most half of them each minute", () => {
  const simulation = AutoscaleSimulation.start(REQUESTS, { replicas: 16 });
  simulation.run(299, { requests: 20 });
  assert.deepEqual(steps(simulation), []);
  assert.match(simulation.why, /it scales down in 2s if the load stays low/);
  simulation.run(60, { requests: 20 });
  assert.deepEqual(steps(simulation), [8]);
  simulation.run(600, { requests: 20 });
  assert.deepEqual(steps(simulation), [8, 4, 2, 1]);
  assert.match(simulation.why, /last scaled from 2 to 1 replica .* ago: a peak of .* requests\/s .* in the last 5m/);
});

test("short bursts every few minutes keep their replicas", () => {
  const simulation = AutoscaleSimulation.start(REQUESTS);
  for (let burst = 0; burst < 10; burst += 1) {
    simulation.run(5, { requests: 750 });
    simulation.run(235, { requests: 50 });
  }
  assert.ok(simulation.replicas >= 8);
  assert.deepEqual(
    simulation.decisions.filter(({ from, to }) => to < from),
    [],
  );
});

const GAPS: readonly (readonly [string, string, Second, RegExp])[] = [
  ["a silent router", REQUESTS, { silent: "n2" }, /router host-n2 is not reporting/],
  ["a router that measures nothing", REQUESTS, { intervalMs: 0 }, /router host-n1 is not reporting/],
  ["a silent router, with min=0", TO_ZERO, { silent: "n2" }, /router host-n2 is not reporting/],
  ["a silent node", CPU, { cpus: 0, silent: "n2" }, /task web\.\d has no current stats/],
];

for (const [title, policy, gap, reason] of GAPS)
  test(`${title} prevents scaling down, and restarts the delay`, () => {
    const simulation = AutoscaleSimulation.start(policy, { replicas: 4 });
    simulation.run(30, { cpus: 0 });
    simulation.run(900, gap);
    assert.match(simulation.why, reason);
    simulation.run(50, { cpus: 0 });
    assert.deepEqual(steps(simulation), []);
    simulation.run(260, { cpus: 0 });
    assert.ok(simulation.replicas < 4);
  });

test("without routers nothing is removed, and with a silent one the others' traffic still adds replicas", () => {
  const simulation = AutoscaleSimulation.start(REQUESTS);
  simulation.routerIds = [];
  simulation.run(900);
  assert.deepEqual(steps(simulation), []);
  simulation.routerIds = ["n1", "n2"];
  simulation.run(5, { requests: 1_100, silent: "n2" });
  assert.ok(simulation.replicas >= 6);
});

test("a new leader, or one that stalled, measures a full delay itself", () => {
  for (const isNew of [true, false]) {
    const simulation = AutoscaleSimulation.start(REQUESTS, { replicas: 4 });
    simulation.run(290);
    if (isNew) simulation.cluster.newLeader();
    else simulation.cluster.nowMs += 600_000;
    simulation.reconcile();
    simulation.run(290);
    assert.deepEqual(steps(simulation), []);
    simulation.run(20);
    assert.deepEqual(steps(simulation), [2]);
  }
});

test("tasks that are busy while they start, and momentary spikes, add no replicas", () => {
  const simulation = AutoscaleSimulation.start(CPU);
  const load = (total: number): Second => ({
    taskUsage: ({ runningAtMs }: NormalizedTask) => ({
      cpus: simulation.cluster.nowMs - runningAtMs < 12_000 ? 2 : total / simulation.replicas,
    }),
  });
  simulation.run(60, load(0.7));
  simulation.run(1, load(4));
  simulation.run(60, load(0.7));
  assert.deepEqual(steps(simulation), []);
  simulation.run(200, load(2.4));
  assert.deepEqual(steps(simulation), [5]);
});

test("tasks that never start do not make the service grow further", () => {
  const simulation = AutoscaleSimulation.start(CPU);
  simulation.cluster.fate = ({ status }) => (status.state === TaskState.PREPARING ? status.state : undefined);
  simulation.run(600, { cpus: 1.9 });
  assert.deepEqual(steps(simulation), [4]);
});

test("the target that needs the most replicas wins", () => {
  const simulation = AutoscaleSimulation.start("max=20,requests=100,memory=100m");
  const taskUsage = (): { memoryBytes: number } => ({ memoryBytes: (550 * 2 ** 20) / simulation.replicas });
  simulation.run(600, { requests: 100, taskUsage });
  assert.deepEqual(
    simulation.decisions.map(({ reason, to }) => [to, reason]),
    [[6, "550MiB of memory at a target of 100MiB per task"]],
  );
});

test("during a canary, added tasks have the old version and none is removed", () => {
  const simulation = AutoscaleSimulation.start(REQUESTS, { replicas: 3 });
  const { cluster } = simulation;
  cluster.updateService(SERVICE_ID, withImage, 1);
  cluster.settle();
  const { previousSpec, revision, specVersion, updateStatus } = cluster.service(SERVICE_ID);
  simulation.run(5, { requests: 550 });
  simulation.run(900);
  const images = cluster.running(SERVICE_ID).map(({ spec }) => spec.container.image);
  assert.ok(images.length >= 6);
  assert.equal(images.filter((image) => image === "web:2").length, 1);
  assert.match(simulation.why, /not scaling down during a canary or a paused update/);
  assert.partialDeepStrictEqual(cluster.service(SERVICE_ID), { previousSpec, revision, specVersion, updateStatus });
});

test("a held restore is not scaled", () => {
  const simulation = AutoscaleSimulation.start(REQUESTS);
  const restore = RestoreHold.fromPartial({ unreportedNodeIds: ["n1"] });
  simulation.cluster.commit((tx) => tx.clusters.create({ ...normalizeCluster(Cluster.create({ id: "c" })), restore }));
  simulation.run(10, { requests: 900 });
  assert.deepEqual(steps(simulation), []);
  assert.match(simulation.why, /not scaling until the restored backup is applied/);
});

test("an idle service stops unless a request is open, and a held request starts it without a timer", () => {
  const simulation = AutoscaleSimulation.start(TO_ZERO, { replicas: 1 });
  simulation.run(300, { open: 1 });
  simulation.run(59);
  assert.equal(simulation.hold(), false);
  simulation.run(59);
  assert.equal(simulation.replicas, 1);
  simulation.run(1);
  assert.equal(simulation.replicas, 0);
  const { wakes } = simulation;
  simulation.run(600);
  assert.equal(simulation.wakes, wakes);
  assert.equal(simulation.hold(), true);
  simulation.cluster.run();
  assert.deepEqual(
    simulation.cluster.wanted(SERVICE_ID).map(({ status }) => status.state),
    [TaskState.ASSIGNED],
  );
  assert.deepEqual(
    simulation.decisions.map(({ reason }) => reason),
    ["no requests for 1m0s", "a request is waiting"],
  );
});

test("a request that is held while the stop is being committed starts the service again", () => {
  const simulation = AutoscaleSimulation.start(TO_ZERO, { replicas: 1 });
  const { cluster } = simulation;
  simulation.run(1);
  assert.equal(simulation.hold(), false);
  cluster.scale(SERVICE_ID, 0);
  simulation.reconcile();
  assert.equal(cluster.running(SERVICE_ID).length, 1);
});

test("with a short idle time, one held request starts the service only once", () => {
  const simulation = AutoscaleSimulation.start("min=0,max=1,idle=1s", { replicas: 0 });
  simulation.run(1);
  simulation.hold();
  simulation.reconcile();
  simulation.run(20);
  assert.deepEqual(steps(simulation), [1, 0]);
});

test("a service whose task does not start is not stopped as idle", () => {
  const simulation = AutoscaleSimulation.start(TO_ZERO, { replicas: 0 });
  simulation.cluster.fate = ({ status }) => (status.state === TaskState.PREPARING ? status.state : undefined);
  simulation.run(1);
  simulation.hold();
  simulation.reconcile();
  simulation.run(600);
  assert.equal(simulation.replicas, 1);
});
