// Tests the rules of predictions on small clusters.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { type WhatIfDeps, predict, predictEach } from "../../../../../manager/features/whatif/predict.ts";
import { type Clock, systemClock } from "../../../../../proto/base/clock.ts";
import { StatsMessage } from "../../../../../proto/gen/figures.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { CronSchedule, DisconnectPolicy_Action, Mount_Type, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { TunnelSupport, TunnelSupport_Implementation } from "../../../../../proto/gen/tunnel.ts";
import { BackupState } from "../../../../../proto/gen/backups.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { Impact_Outcome } from "../../../../../proto/gen/whatif.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { EpochCluster, replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { MoveCluster } from "../../../../support/clusters/move-cluster.ts";
import { JOB, NFS, VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { whatIfDeps } from "../../../../support/clusters/whatif.ts";

const { signal } = new AbortController();
const ON_A = { constraints: ["node.id==a"] };

/** Each letter is a node. Expects one pattern per impact. */
async function check(
  cluster: VolumeCluster,
  down: string,
  patterns: readonly RegExp[],
  more: Partial<WhatIfDeps> = {},
): Promise<void> {
  const { impacts } = await predict(whatIfDeps(cluster, more), down.split(""), signal);
  const lines = impacts.map(({ detail, kind, name, outcome, remedy, ...tasks }) => {
    const counts = kind === "service" ? ` ${tasks.tasksBefore}>${tasks.tasksSurviving}>${tasks.tasksAfter}` : "";
    return `${["recovers", "degraded", "lost"][outcome]} ${kind} ${name}${counts}: ${detail}. ${remedy}`;
  });
  assert.equal(lines.length, patterns.length, lines.join("\n"));
  for (const [index, pattern] of patterns.entries()) assert.match(lines[index] ?? "", pattern);
}

function managers({ absent = "", learner = "" } = {}): Partial<WhatIfDeps> {
  const members = ["a", "b", "c"].map((nodeId) => ({
    nodeId,
    addr: "",
    isLeader: false,
    isReachable: nodeId !== absent,
    isLearner: nodeId === learner,
  }));
  return { members: () => members };
}

test("without a quorum only the survivors run, and absent managers and learners do not count", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", [], { replicas: 3 });
  await check(cluster, "a", [/^degraded quorum/, /^recovers service web 3>2>3/], managers());
  await check(cluster, "ab", [/^lost quorum.*1 of 3 managers remains/, /^degraded service web 3>1>1/], managers());
  await check(cluster, "a", [/^lost quorum.*1 is already down/, /3>2>2/], managers({ absent: "b" }));
  await check(cluster, "a", [/^lost quorum.*1 of 2/, /3>2>2/], managers({ learner: "b" }));
});

test("time advances through replace-after, and kept tasks are lost", async () => {
  for (const [action, expected] of [
    [DisconnectPolicy_Action.REPLACE, /^recovers service web 1>0>1: .*after 5 hours/],
    [DisconnectPolicy_Action.KEEP, /^lost service web 1>0>0: .*--on-disconnect replace web/],
  ] as const) {
    const cluster = new VolumeCluster();
    cluster.start("web", [], { onDisconnect: { action, replaceAfterMs: 5 * 3_600_000 } });
    await check(cluster, "a", [expected]);
  }
});

test("reservations that fit nowhere are a matter of capacity, and constraints are not", async () => {
  const cluster = new VolumeCluster();
  cluster.start("big", [], { replicas: 3, memoryBytes: 5e9 });
  cluster.start("pinned", [], ON_A);
  await check(cluster, "a", [/^lost service pinned/, /^degraded service big 3>2>2/, /^degraded capacity big/]);
});

test("measured memory is an estimate for services without reservations", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", [], { replicas: 3 });
  const measured = (memoryBytes: number): Partial<WhatIfDeps> => {
    const figures = [
      { node: { memoryBytes, memoryLimitBytes: 8e9 }, services: [{ name: "web", tasks: 1, memoryBytes }] },
    ];
    return { stats: () => Readable.from(["a", "b", "c"].map((nodeId) => StatsMessage.create({ nodeId, figures }))) };
  };
  await check(cluster, "ab", [/^recovers/], measured(2e9));
  await check(cluster, "ab", [/^degraded capacity host-c: .*150%.*estimate/, /^recovers/], measured(4e9));
});

test("what is already broken is not blamed on the scenario", async () => {
  const cluster = new VolumeCluster();
  cluster.start("db", [local("data")]);
  cluster.createService("huge", specOf("huge", [], { memoryBytes: 9e9 }));
  cluster.lose("a");
  cluster.settle();
  await check(cluster, "ab", []);
});

test("nodes that have yet to report to a new leader take tasks only once they have", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", []);
  for (const id of "bc") cluster.setState(id, NodeStatus_State.UNKNOWN);
  const reconnects = (id: string) => ({
    clock: { ...systemClock, sleep: () => Promise.try(() => cluster.setState(id, NodeStatus_State.READY)) },
  });
  await assert.rejects(check(cluster, "a", [], reconnects("b")), /the status of host-c is unknown/);
  await check(cluster, "a", [/^recovers/], reconnects("c"));
});

test("global tasks are not replaced, but jobs and sidecars are", async () => {
  const cluster = new VolumeCluster();
  cluster.jobEnd = () => undefined;
  cluster.start("job", [], JOB);
  cluster.start("web", []);
  cluster.start("side", [], { follows: ["web"] });
  cluster.exempt.add("agent");
  cluster.start("agent", [local("cache")], { mode: { $case: "global", value: {} } });
  await check(cluster, "ab", [
    /^degraded service agent 3>1>1/,
    /^degraded volume cache/,
    /^degraded volume cache/,
    /job 1>0>1/,
    /side 1>0>1/,
    /web 1>0>1/,
  ]);
});

test("a scheduled job needs its node between runs", async () => {
  const cluster = new VolumeCluster();
  const value = { maxConcurrent: 1, totalCompletions: 1, schedule: CronSchedule.create({ expression: "* * * * *" }) };
  cluster.createService("cron", specOf("cron", [], { ...ON_A, mode: { $case: "replicatedJob", value } }));
  await check(cluster, "a", [/^lost service cron.*next run/]);
  await check(cluster, "b", []);
});

test("a slow update does not look like an outage", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", [], { replicas: 6 });
  cluster.updateService("web", (spec) => ({ ...spec, update: { ...spec.update, delayMs: 3_600_000 } }));
  cluster.forceUpdate("web");
  while (cluster.run() || cluster.step());
  await check(cluster, "b", [/^recovers service web 6>4>6: 2 of 6 tasks restart elsewhere\./]);
});

test("the rest of an update is not simulated", async (t) => {
  const cluster = new VolumeCluster();
  cluster.start("web", [], { replicas: 30 });
  cluster.forceUpdate("web");
  const { clock } = whatIfDeps(cluster);
  const rounds = t.mock.method(clock, "sleep");
  await check(cluster, "b", [/^recovers service web 30>20>30/], { clock });
  assert.ok(rounds.mock.callCount() < 30);
});

test("at every step of a volume move, the loss of either node is predicted", async () => {
  for (const id of "ab")
    for (let steps = 0, isOver = false; !isOver; steps += 1) {
      const cluster = new MoveCluster();
      cluster.start("db", [local("data")]);
      cluster.move("data", "b");
      for (let step = 0; step < steps; step += 1) isOver = !cluster.run() && !cluster.step();
      const { impacts } = await predict(whatIfDeps(cluster), [id], signal);
      cluster.lose(id);
      cluster.settle();
      const runs = cluster.running("db").some(({ nodeId }) => nodeId !== id);
      const lost = impacts.filter(({ outcome }) => outcome === Impact_Outcome.LOST).map(({ name }) => name);
      assert.deepEqual(lost, runs ? [] : ["db", "data"], `${id} after ${steps} steps`);
    }
});

test("after a failed update, the prediction counts only tasks that can start", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", [], { replicas: 3 });
  cluster.fate = ({ specVersion, status }) =>
    specVersion === 2 && status.state === TaskState.STARTING ? TaskState.FAILED : undefined;
  cluster.forceUpdate("web");
  while (cluster.run() || cluster.step());
  const { nodeId } = cluster.first("web");
  const { impacts } = await predict(whatIfDeps(cluster), [nodeId], signal);
  cluster.lose(nodeId);
  while (cluster.run() || cluster.step());
  assert.equal(impacts[0]?.tasksAfter, cluster.running("web").length);
});

test("a slot waits for its volume, or loses the data by starting empty", async () => {
  for (const [policy, expected] of [
    [
      VolumePolicy.WAIT,
      [
        /^lost volume data-1: it is on host-a; it has no replica, and there is no backup/,
        /3>2>2: .*waits for volume data-1/,
      ],
    ],
    [VolumePolicy.EMPTY, [/^lost volume data-1: data loss/, /^degraded service db 3>2>3: .*without the data/]],
  ] as const) {
    const cluster = new VolumeCluster(policy);
    await check(cluster, cluster.start("db", [local("data-{{.Task.Slot}}")], { replicas: 3 }).nodeId, expected);
  }
});

test("a replica is offered only if it survives", async () => {
  const cluster = new EpochCluster();
  cluster.start("db", [replicated("data")]);
  cluster.nowMs += 20_000;
  await check(cluster, "a", [/^lost service db/, /replica on host-b is \d+ seconds behind.*volume failover data/]);
  await check(cluster, "ab", [/^lost service db/, /replica on host-b is down too(?!.*failover)/]);
  await check(cluster, "b", [/^degraded volume data: it loses 1 of 1/]);
  cluster.lose("a");
  await check(cluster, "b", [/^lost volume data: .*already unavailable/]);
});

test("shared storage follows the task, unless it has one writer, is a host path or its server fails", async () => {
  for (const [mount, down, expected] of [
    [NFS, "a", [/^lost service db .*may still write to the shared storage.*drain --force host-a.*multi-writer db"$/]],
    [{ ...NFS, volumeShared: true }, "a", [/^recovers/]],
    [
      local("/srv/db", { type: Mount_Type.BIND, volumeShared: true }),
      "a",
      [
        /^lost volume \/srv\/db: data loss: .*"tsswarm volume use \/srv\/db /,
        /^degraded service db .*without the data/,
      ],
    ],
    [local("/srv/db", { type: Mount_Type.BIND, volumeShared: true, sharedStorage: true }), "a", [/^recovers/]],
    [{ ...NFS, volumeOptions: { ...NFS.volumeOptions, o: "rw,addr=host-c" } }, "c", [/^lost volume share/]],
  ] as const) {
    const cluster = new VolumeCluster(VolumePolicy.EMPTY);
    cluster.start("db", [mount]);
    await check(cluster, down, expected);
  }
});

test("a task does not start without its image", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", []);
  const images = {
    mayBeOnlyLocal: () => true,
    nodesStoring: () => cluster.view.nodes.all().filter(({ id }) => id !== "c"),
  };
  await check(cluster, "a", [/^recovers/], { images });
  await check(cluster, "ab", [/^lost service web 1>0>0/, /^lost image db:1/], { images });
});

test("a service whose image is already lost does not depend on another node", async () => {
  const cluster = new VolumeCluster();
  cluster.start("web", [], { constraints: ["node.id!=c"] });
  const images = { mayBeOnlyLocal: () => true, nodesStoring: () => [cluster.view.nodes.get("a") ?? assert.fail()] };
  cluster.lose("a");
  while (cluster.run());
  assert.equal(cluster.wanted("web")[0]?.nodeId, "b");
  await check(cluster, "b", [], { images });
});

test("without a replica, the last backup remains", async () => {
  const cluster = new VolumeCluster();
  cluster.start("db", [local("data")]);
  const backup = {
    id: "backup",
    volume: "data",
    destinationId: "disk",
    snapshotId: "1",
    succeededAtMs: cluster.nowMs - 3 * 3_600_000,
  };
  cluster.commit((tx) => tx.backupStates.create(withMeta(BackupState.create(backup))));
  await check(cluster, "a", [/^lost service db/, /last backup is 3 hours old.*volume restore data/]);
});

test("the relay moves only to a designated node, and only with a quorum", async () => {
  const cluster = new VolumeCluster();
  for (const each of cluster.view.clusters.all())
    cluster.commit((tx) => tx.clusters.update({ ...each, spec: { ...each.spec, encryptDataPath: true } }));
  for (const id of "xy") {
    cluster.addNode(id);
    cluster.moveBehindNat(id);
  }
  for (const id of "abcxy")
    cluster.changeNode(id, ({ description, spec, ...node }) => {
      const tunnel = TunnelSupport.create({
        ...description.tunnel,
        implementation: TunnelSupport_Implementation.KERNEL,
        publicKey: id,
      });
      return { ...node, spec: { ...spec, relay: id < "c" }, description: { ...description, tunnel } };
    });
  const relay = { isRelay: (id: string) => id === "b" };
  await check(cluster, "a", [], relay);
  await check(cluster, "b", [/^recovers relay.*host-a takes over/], relay);
  await check(cluster, "ab", [/^lost relay.*host-x, host-y/], relay);
  await check(cluster, "bc", [/^lost quorum/, /^lost relay/], { ...relay, ...managers() });
});

test("routes are lost with their last router", async () => {
  const routers = { routerIds: () => ["a", "b"] };
  await check(new VolumeCluster(), "c", [], routers);
  await check(new VolumeCluster(), "a", [/^degraded routes.*1 of 2 routers remains/], routers);
  await check(new VolumeCluster(), "ab", [/^lost routes/], routers);
});

test("a prediction stops when it is cancelled, and at its time limit", async () => {
  const cluster = new VolumeCluster();
  const stop = new AbortController();
  const running = predictEach(whatIfDeps(cluster), stop.signal);
  setImmediate(() => stop.abort(new Error("cancelled")));
  await assert.rejects(running, /cancelled/);
  const clock: Clock = { ...systemClock, after: (_ms, action) => systemClock.after(0, action) };
  await assert.rejects(predictEach(whatIfDeps(cluster, { clock }), signal), { code: "ResourceExhausted" });
});
