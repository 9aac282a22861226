// Compares the plans of drains and rebalancing with their outcomes in random crowded clusters, and checks that no
// sequence of them costs a service a replica.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import type { MemberInfo } from "../../../../../manager/lifecycle/nodes/members.ts";
import { emptyInput } from "../../../../../manager/mechanisms/calls/query-nodes.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import {
  NetworkAttachmentConfig,
  NodeSpec_Availability,
  PortConfig,
  PortConfig_PublishMode,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { VolumeMove } from "../../../../../proto/gen/volume-moves.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { TaskState, isServing } from "../../../../../proto/model/task/state.ts";
import { isFinished } from "../../../../../proto/model/volume/jobs.ts";
import { DrainChecks } from "../../../../sim/drain-checks.ts";
import { fc } from "../../../../support/fast-check.ts";
import { COPYING, MoveCluster, STARTING } from "../../../../support/clusters/move-cluster.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const NODES = ["a", "b", "c", "d"];
const RUNS = { numRuns: Number(process.env["TSSWARM_TEST_RUNS"] ?? 12), endOnFailure: true };
const DRAIN_PLAN = { flag: "--plan", row: /^~ +(\S+) +\S+ -> (\S+)/gm };
const TRAITS = ["stop-first", "address", "port", "one per node", "constraint", "volume", "all needed"] as const;

interface Shape {
  readonly replicas: number;
  readonly cpus: number;
  readonly traits: readonly (typeof TRAITS)[number][];
}

const shape = fc.record({
  replicas: fc.integer({ min: 0, max: 3 }),
  cpus: fc.constantFrom(0, 2, 3, 5),
  traits: fc.subarray([...TRAITS], { maxLength: 2 }),
});
const layout = fc.record({
  shapes: fc.array(shape, { minLength: 2, maxLength: 4 }),
  late: fc.shuffledSubarray(NODES, { maxLength: 3 }),
});

function specFor({ cpus, replicas, traits }: Shape, index: number): NormalizedServiceSpec {
  const only = <T>(trait: Shape["traits"][number], item: T): T[] => (traits.includes(trait) ? [item] : []);
  const mounts = only("volume", local(`data${index}-{{.Task.Slot}}`));
  const spec = specOf(`s${index}`, mounts, { replicas, constraints: only("constraint", "node.id!=c") });
  const addresses = [1, 2, 3].map((slot) => `10.0.0.1${index}${slot}`);
  const port = PortConfig.create({ publishMode: PortConfig_PublishMode.HOST, publishedPort: 80, targetPort: 80 });
  return {
    ...spec,
    minAvailable: only("all needed", replicas)[0],
    update: { ...spec.update, order: only("stop-first", UpdateConfig_Order.STOP_FIRST)[0] ?? spec.update.order },
    endpoint: { ...spec.endpoint, ports: only("port", port) },
    task: {
      ...spec.task,
      networks: only("address", NetworkAttachmentConfig.create({ target: "net", addresses })),
      reservations: { ...spec.task.reservations, nanoCpus: cpus * 1e9 },
      placement: { ...spec.task.placement, maxReplicasPerNode: only("one per node", 1).length },
    },
  };
}

/** The `late` nodes become active after the services have started. */
function clusterOf({ shapes, late }: { shapes: readonly Shape[]; late: readonly string[] }): MoveCluster {
  const cluster = new MoveCluster();
  cluster.addNode("d");
  cluster.changeNode("d", (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.createNetwork("net");
  for (const id of late) cluster.setAvailability(id, PAUSE);
  for (const [index, each] of shapes.entries()) cluster.createService(`id${9 - index}`, specFor(each, index));
  cluster.settle();
  for (const id of late) cluster.setAvailability(id, ACTIVE);
  cluster.settle();
  cluster.nowMs += 1_000;
  const checks = new DrainChecks();
  checks.look(cluster.view);
  cluster.afterRun = (view) => assert.equal(checks.look(view), undefined);
  return cluster;
}

/** The cluster settles after each call. */
async function run(
  cluster: MoveCluster,
  words: readonly string[],
  members: readonly MemberInfo[] = [],
): Promise<string> {
  const clock = { ...systemClock, now: () => cluster.nowMs, sleep: () => Promise.resolve() };
  const deps = { clock, random: seededRandom(cluster.view.version), logger: silentLogger };
  const control = createControl({
    ...leaderDefaults(),
    ...deps,
    store: cluster.store,
    members: () => members,
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: emptyInput },
  });
  const { code, err, out } = await runCommand(words, { control: clientOf(control, () => cluster.settle()) });
  assert.equal(code, 0, err);
  return err + out;
}

function hostsOf({ view }: MoveCluster): Map<string, string> {
  return new Map(
    view.tasks
      .all()
      .filter(isServing)
      .map((task) => [taskName(task), `host-${task.nodeId}`]),
  );
}

/** `row` captures a task's name and its new host. */
async function checkPlan(
  cluster: MoveCluster,
  words: readonly string[],
  { flag, row }: { flag: string; row: RegExp },
): Promise<void> {
  const expected = hostsOf(cluster);
  const plan = await run(cluster, [...words, flag]);
  for (const [, name = "", host = ""] of plan.matchAll(row)) expected.set(name, host);
  await run(cluster, words);
  const actual = hostsOf(cluster);
  assert.deepEqual(new Map(expected.keys().map((name) => [name, actual.get(name) ?? "nowhere"])), expected);
}

test("a drain puts every task where its plan says, also after another drain", async () => {
  const drain = fc.tuple(
    fc.shuffledSubarray(NODES, { minLength: 1, maxLength: 2 }),
    fc.constantFrom([], ["--move-volumes"], ["--force"]),
  );
  const property = fc.property(layout, fc.tuple(drain, drain), async (start, drains) => {
    const cluster = clusterOf({ ...start, shapes: [...start.shapes, { replicas: 2, cpus: 2, traits: ["volume"] }] });
    for (const words of drains) await checkPlan(cluster, ["node", "drain", ...words.flat()], DRAIN_PLAN);
  });
  await fc.assert(property, RUNS);
});

/** Nodes a, b and c each have a task, and d has room for one of them. */
function crowded(traits: Shape["traits"]): MoveCluster {
  const shapes = [["volume"] as const, traits, traits].map((each) => ({ replicas: 1, cpus: 5, traits: each }));
  return clusterOf({ shapes, late: ["d"] });
}

for (const flags of [["--move-volumes"], ["--move-volumes", "--force"]])
  test(`volumes that compete for room in a drain with ${flags.join(" ")} move as planned, whichever is slow`, async () => {
    for (const slow of ["data0-1", "data1-1"]) {
      const cluster = crowded(["volume"]);
      const isBusy = (): boolean =>
        cluster.view.volumeJobs.all().some((job) => job.volume !== slow && !isFinished(job));
      cluster.jobFate = ({ volume }) => (volume === slow && isBusy() ? "hang" : undefined);
      await checkPlan(cluster, ["node", "drain", "a", "b", ...flags], DRAIN_PLAN);
      assert.equal(cluster.view.volumeMoves.all().filter(({ stoppedAtMs }) => stoppedAtMs > 0).length, 1);
    }
  });

test("a move keeps its room on the target from another drain's task", () => {
  const cluster = crowded([]);
  cluster.reach(cluster.move("data0-1", "d"), COPYING);
  cluster.setAvailability(cluster.first("id7").nodeId, DRAIN);
  cluster.settle();
  assert.deepEqual([hostsOf(cluster).get("s0.1"), hostsOf(cluster).size], ["host-d", 3]);
});

test("a forced drain places the successor of a task with a static address before that task exits", () => {
  const cluster = clusterOf({ shapes: [{ replicas: 1, cpus: 5, traits: ["address"] }], late: [] });
  const old = cluster.first("id9");
  cluster.setAvailability(old.nodeId, DRAIN, { force: true });
  while (cluster.run());
  assert.deepEqual(cluster.running("id9"), []);
  const target = cluster.wanted("id9")[0]?.nodeId;
  cluster.settle();
  assert.deepEqual(
    cluster.running("id9").map(({ nodeId }) => nodeId),
    [target],
  );
});

test("a rebalance makes the moves of its dry run", async () => {
  const property = fc.property(layout, (start) =>
    checkPlan(clusterOf(start), ["service", "rebalance"], { flag: "--dry-run", row: /^(s\S+) +\S+ +(\S+)/gm }),
  );
  await fc.assert(property, RUNS);
});

test("every replica still runs after overlapping drains, pauses, rebalancing and leader changes", async () => {
  const actions: Readonly<Record<string, (cluster: MoveCluster, id: string) => void>> = {
    drain: (cluster, id) => cluster.setAvailability(id, DRAIN),
    move: (cluster, id) => cluster.drainWithVolumes(id),
    pause: (cluster, id) => cluster.setAvailability(id, PAUSE),
    activate: (cluster, id) => cluster.setAvailability(id, ACTIVE),
    elect: (cluster) => cluster.newLeader(),
    rebalance: (cluster) =>
      cluster.commit((tx) => {
        for (const service of tx.services.all()) tx.services.update({ ...service, movesLeft: 3 });
      }),
  };
  const step = fc.tuple(
    fc.constantFrom("drain", "drain", ...Object.keys(actions)),
    fc.constantFrom(...NODES),
    fc.nat(12),
  );
  const property = fc.property(layout, fc.array(step, { minLength: 4, maxLength: 8 }), (start, steps) => {
    const cluster = clusterOf(start);
    const before = [...hostsOf(cluster).keys()];
    for (const [action, id, rounds] of steps) {
      actions[action]?.(cluster, id);
      for (let round = 0; round < rounds; round += 1) {
        cluster.nowMs += 1;
        cluster.run();
        cluster.step();
      }
    }
    cluster.settle();
    assert.deepEqual(
      before.filter((name) => !hostsOf(cluster).has(name)),
      [],
    );
  });
  await fc.assert(property, RUNS);
});

for (const trait of ["stop-first", "address", "volume"] as const)
  test(`a task (${trait}) survives a drain of all other nodes at any step of its move`, () => {
    for (let rounds = 0; rounds < (trait === "volume" ? 18 : 10); rounds += 1) {
      const cluster = clusterOf({ shapes: [{ replicas: 1, cpus: 5, traits: [trait] }], late: [] });
      cluster.drainWithVolumes(cluster.first("id9").nodeId);
      for (let round = 0; round < rounds; round += 1) {
        cluster.step();
        cluster.run();
      }
      for (const id of NODES) cluster.setAvailability(id, DRAIN);
      cluster.settle();
      assert.equal(cluster.running("id9").length, 1, `after ${rounds} rounds: ${cluster.reasonOf("id9")}`);
    }
  });

test("a task with a static address keeps its new node from a replica that waits for one", () => {
  const cluster = clusterOf({ shapes: [{ replicas: 3, cpus: 0, traits: ["address", "one per node"] }], late: [] });
  for (const { nodeId } of cluster.running("id9")) cluster.setAvailability(nodeId, DRAIN);
  cluster.settle();
  assert.equal(cluster.running("id9").length, 3);
});

test("a job, or a task that has not started, leaves a drained node only if another can take it", () => {
  const job = {
    $case: "replicatedJob",
    value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined },
  } as const;
  for (const options of [{}, { mode: job }])
    for (const constraints of [[], ["node.id==a"]]) {
      const cluster = new MoveCluster();
      cluster.jobEnd = () => undefined;
      cluster.fate = ({ jobIteration, status }) =>
        jobIteration === 0 && status.state === TaskState.PREPARING ? status.state : undefined;
      cluster.createService("s", specOf("s", [], { ...options, constraints }));
      cluster.settle();
      const isOnA = (): readonly boolean[] => cluster.wanted("s").map(({ nodeId }) => nodeId === "a");
      assert.deepEqual(isOnA(), [true]);
      cluster.setAvailability("a", DRAIN);
      cluster.settle();
      assert.deepEqual(isOnA(), [constraints.length > 0]);
    }
});

test("a task is not evicted from a drained node to which its volume's move would return it", () => {
  const cluster = new MoveCluster();
  cluster.fate = ({ status }) => status.state;
  cluster.createService("s", specOf("s", [local("data")]));
  cluster.settle();
  const move = { id: "m", volumes: ["data"], services: ["s"], sourceNodeId: "a", targetNodeId: "a", committed: true };
  cluster.commit((tx) =>
    tx.volumeMoves.create(withMeta(VolumeMove.create({ ...move, phase: STARTING, phaseAtMs: cluster.nowMs }))),
  );
  const before = cluster.wanted("s");
  for (const id of ["a", "b", "c"]) cluster.setAvailability(id, DRAIN);
  for (let round = 0; round < 5; round += 1) cluster.run();
  assert.deepEqual(cluster.wanted("s"), before);
});

test("a plan that includes managers says what stopping them would do to the quorum", async () => {
  const cluster = new MoveCluster();
  const drain = (words: string, unreachable = ""): Promise<string> => {
    const voter = { addr: "", isLeader: false, isLearner: false };
    const members = ["a", "b", "x"].map((nodeId) => ({ ...voter, nodeId, isReachable: nodeId !== unreachable }));
    return run(cluster, `node drain ${words}`.split(" "), members);
  };
  assert.match(
    await drain("--plan --force a b c"),
    /stop host-a, host-b, the cluster loses its quorum: 1 of 3 managers/,
  );
  assert.match(await drain("--plan --move-volumes a"), /stop host-a, the cluster keeps its quorum: 2 of 3 managers/);
  assert.match(await drain("--plan a", "b"), /loses its quorum: 1 of 3 managers/);
  for (const words of ["--plan c", "a b"]) assert.doesNotMatch(await drain(words), /quorum/);
});
