// Rolling reboots: their plan, their order, and what they must never do to services and data.

import assert from "node:assert/strict";
import { test } from "node:test";
import { current, setMaintenance } from "../../../../../manager/features/maintenance/run.ts";
import { Maintenance_State as State } from "../../../../../proto/gen/maintenance.ts";
import { DisconnectPolicy, Mount_Type, NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { RebootCluster } from "../../../../support/clusters/reboot-cluster.ts";
import { JOB, local } from "../../../../support/clusters/volume-cluster.ts";

const ON_A = { constraints: ["node.id==a"] };
const SHARDS = [local("data{{.Task.Slot}}")];

test("the leader goes last, a lone task is handed over, and availability stays", async () => {
  const cluster = new RebootCluster();
  cluster.managers = ["a", "b", "c"];
  cluster.start("web", []);
  cluster.setAvailability("c", NodeSpec_Availability.PAUSE);
  const specs = () => cluster.view.nodes.all().map(({ hostOrder, spec }) => [spec, hostOrder]);
  const before = specs();
  cluster.afterRun = () => assert.ok(cluster.running("web").length > 0);
  await cluster.request();
  await assert.rejects(cluster.request(), /is in progress/);
  cluster.managers = ["b", "a", "c"];
  await cluster.finish();
  assert.deepEqual([cluster.reboots, current(cluster.view).state, specs()], [["c", "a", "b"], State.COMPLETED, before]);
});

test("downtime is listed and needs consent", async () => {
  const cases: readonly (readonly [RegExp, (cluster: RebootCluster) => unknown])[] = [
    [/db: volume data has no replica/, (cluster) => cluster.start("db", [local("data")])],
    [/web: no other node/, (cluster) => cluster.start("web", [], ON_A)],
    [/--min-available of 3/, (cluster) => cluster.start("web", [], { replicas: 3, minAvailable: 3 })],
    [
      /service db: host path \/srv has no replica/,
      (cluster) => cluster.start("db", [local("/srv", { type: Mount_Type.BIND })]),
    ],
    [/db: volume data1 .* set --min-available/, (cluster) => cluster.start("db", SHARDS, { replicas: 3 })],
    [/standalone containers stop: mail, vpn/, (cluster) => (cluster.workloads = { containers: ["vpn", "mail"] })],
    [
      /db: the data in \/data is lost/,
      (cluster) => (cluster.workloads = { anonymousVolumes: [{ ...cluster.start("db", []), target: "/data" }] }),
    ],
    [/quorum: no manager remains/, (cluster) => (cluster.managers = ["a"])],
    [/quorum: 1 of 2/, (cluster) => (cluster.managers = ["a", "b"])],
    [/routes: no router remains/, (cluster) => (cluster.routers = ["a"])],
  ];
  for (const [expected, setUp] of cases) {
    const cluster = new RebootCluster(VolumePolicy.EMPTY);
    setUp(cluster);
    const { version } = cluster.view;
    await cluster.request({ nodeRefs: ["a"], plan: true });
    await assert.rejects(cluster.request({ nodeRefs: ["a"] }), expected);
    assert.equal(cluster.view.version, version);
    await cluster.request({ nodeRefs: ["a"], allowDowntime: true });
    await cluster.finish();
    assert.deepEqual(cluster.steps(), ["a done"]);
  }
});

test("--min-available states that tasks with their own data can stand in for each other", async () => {
  const cluster = new RebootCluster();
  cluster.start("db", SHARDS, { replicas: 3, minAvailable: 2 });
  await cluster.request();
  await cluster.finish();
  assert.deepEqual(cluster.reboots, ["a", "b", "c"]);
});

test("downtime that was not listed is not allowed, even if it arises during the prediction", async () => {
  const cluster = new RebootCluster();
  cluster.start("listed", [], ON_A);
  await cluster.request({ nodeRefs: ["a"], allowDowntime: true });
  cluster.afterPrediction = () => cluster.view.services.get("new") ?? cluster.start("new", [], ON_A);
  await cluster.finish();
  assert.match(cluster.steps().join(), /^a skipped it would cause downtime \(service new/);
  assert.deepEqual(cluster.reboots, []);
});

test("nodes that cannot return, or do not need it, are not rebooted", async () => {
  const cluster = new RebootCluster();
  cluster.setHost("a", { hasSystemd: false });
  cluster.setHost("b", { rebootRequired: false });
  await assert.rejects(cluster.request({ nodeRefs: ["a"] }), /systemd/);
  await assert.rejects(cluster.request({ nodeRefs: [] }), /either the nodes/);
  await cluster.request();
  cluster.setHost("c", { needsUnlock: true });
  await cluster.finish();
  assert.match(cluster.steps().join("\n"), /^a skipped systemd.*\nc skipped .*unlock key.*$/);
  await cluster.request({ force: true });
  await cluster.finish();
  assert.deepEqual(cluster.reboots, ["b"]);
});

test("a volume switches to its replica, and has a replica again before its node reboots", async () => {
  const cluster = new RebootCluster();
  cluster.start("db", [replicated("data")]);
  const { effects } = await cluster.request();
  assert.match(
    effects.map(({ text }) => text).join(),
    /^short pause of db, to switch volume data to host-b without loss$/,
  );
  cluster.staysOff.add("a");
  await cluster.finish();
  assert.deepEqual([cluster.reboots, cluster.first("db").nodeId], [["b", "c", "a"], "b"]);
  assert.deepEqual(cluster.states("data").slice(0, 2), ["a: replica", "b: active"]);
});

test("a failed switch stops the reboot", async () => {
  const cluster = new RebootCluster();
  cluster.start("db", [replicated("data")]);
  await cluster.request({ nodeRefs: ["a"], allowDowntime: true });
  cluster.broken.set("b", "the disk is full");
  await cluster.finish();
  assert.match(current(cluster.view).error, /the switch of volume data failed.*the disk is full/);
  assert.deepEqual([cluster.reboots, cluster.first("db").nodeId], [[], "a"]);
});

test("a node that stays away stops the reboot, is not pruned, and no task starts without its data", async () => {
  const onDisconnect = DisconnectPolicy.create({ replaceAfterMs: 1_000 });
  for (const isGraceful of [true, false])
    for (const [source, options] of [
      ["data", {}],
      ["data", { onDisconnect }],
      ["data", { replicas: 2 }],
      ["data{{.Task.Slot}}", { replicas: 2 }],
    ] as const) {
      const cluster = Object.assign(new RebootCluster(VolumePolicy.EMPTY), { isGraceful });
      cluster.exempt.add("db");
      cluster.configure({ nodePruneAfterMs: 60_000 });
      cluster.start("db", [local(source)], options);
      const state = () => [[...cluster.disks.keys()], cluster.running("db").map(({ nodeId }) => nodeId)];
      const before = state();
      cluster.staysOff.add("a");
      await cluster.request({ allowDowntime: true });
      await cluster.finish();
      assert.deepEqual(cluster.steps(), ["a failed it has not booted after 15 minutes", "b pending", "c pending"]);
      await cluster.tick(3 * 86_400_000);
      assert.equal(cluster.view.nodes.get("a")?.hostOrder, undefined);
      await assert.rejects(cluster.request(), /host-a has not returned/);
      cluster.boot("a");
      await cluster.tick();
      await cluster.tick();
      assert.deepEqual(state(), before);
      assert.equal(current(cluster.view).reboot?.awaitedNodeId, "");
    }
});

test("a service that does not recover stops the reboot", async () => {
  const cluster = new RebootCluster();
  cluster.start("web", [], { replicas: 3 });
  cluster.fate = ({ status }) => (status.state === TaskState.STARTING ? status.state : undefined);
  await cluster.request();
  await cluster.finish();
  assert.match(current(cluster.view).error, /^host-a: service web has not recovered/);
  assert.deepEqual(cluster.reboots, ["a"]);
});

test("a job delays its node, and a cancelled reboot finishes only the current node", async () => {
  const cluster = new RebootCluster();
  cluster.configure({ nodePruneAfterMs: 60_000 });
  cluster.jobEnd = () => undefined;
  const job = cluster.start("report", [], JOB);
  await cluster.request();
  await cluster.tick();
  assert.equal(cluster.steps()[0], "a pending job report is running");
  cluster.report(job, TaskState.COMPLETE);
  await cluster.tick();
  cluster.commit((tx) => setMaintenance(tx, { ...current(tx), error: "stopped on request" }));
  await cluster.finish();
  assert.deepEqual(
    [cluster.steps(), current(cluster.view).state],
    [["a done", "b pending", "c pending"], State.STOPPED],
  );
});

test("the last of one or two managers hands over the tasks that have gathered on it", async () => {
  for (const managers of [["a"], ["a", "b"]]) {
    const cluster = new RebootCluster();
    cluster.managers = managers;
    cluster.setAvailability("c", NodeSpec_Availability.DRAIN);
    cluster.start("web", [], { replicas: 2 });
    cluster.afterRun = () => assert.ok(cluster.running("web").length > 0);
    await cluster.request({ allowDowntime: true });
    await cluster.finish();
    assert.deepEqual(cluster.steps().toSorted(), ["a done", "b done", "c done"]);
  }
});
