// Volumes that fail over together, and the expiry of their short lease.

import assert from "node:assert/strict";
import { test } from "node:test";
import { predict } from "../../../../../../manager/features/whatif/predict.ts";
import { isExpireJob } from "../../../../../../manager/mechanisms/volumes/failover/expiry.ts";
import { isLease, leasedNames } from "../../../../../../manager/mechanisms/volumes/failover/leases.ts";
import { cancelFailover } from "../../../../../../manager/mechanisms/volumes/replicas/cancel-failover.ts";
import { startMove } from "../../../../../../manager/lifecycle/volumes/move.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../../../proto/gen/specs.ts";
import { type VolumeJobStatus, VolumeJobStatus_State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { volumeFailedOver, volumeUnprotected } from "../../../../../../proto/model/monitoring/failover-conditions.ts";
import { GROUP_VOLUMES_MAX } from "../../../../../../proto/model/volume/failover-group.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { whatIfDeps } from "../../../../../support/clusters/whatif.ts";
import { arm } from "./cluster.ts";

const guarded = (name: string, options = {}) => ({
  ...replicated(name, { "failover-max-loss": "30s", ...options }),
  target: `/${name}`,
});
const member = (name: string, options = {}) => guarded(name, { "failover-group": "shop", ...options });

function setVersion(cluster: EpochCluster, id: string, engineVersion: string): void {
  cluster.changeNode(id, (node) => ({
    ...node,
    role: NodeRole.MANAGER,
    description: { ...node.description, engineVersion },
    spec: { ...node.spec, role: NodeRole.MANAGER },
  }));
}

function emptyCluster(): EpochCluster {
  const cluster = new EpochCluster();
  cluster.nowMs = Date.UTC(2030, 0, 1);
  for (const id of ["a", "b", "c"]) setVersion(cluster, id, VERSION);
  return cluster;
}

/** A database with two volumes and two web replicas that share one, on a with the standby b. */
function shop(): EpochCluster {
  const cluster = emptyCluster();
  cluster.start("db", [member("data"), guarded("wal", { "failover-max-loss": "20s" })]);
  cluster.exempt.add("web");
  cluster.start("web", [member("uploads")], { replicas: 2 });
  return arm(cluster);
}

const homes = ({ view }: EpochCluster) => view.volumes.all().filter(({ homeOf }) => homeOf.length > 0);
const nodesOf = (cluster: EpochCluster) => [...new Set(homes(cluster).map(({ nodeId }) => nodeId))].sort().join();
const problems = (cluster: EpochCluster) => [...new Set(homes(cluster).map(({ protection }) => protection?.problem))];
const expireJob = ({ view }: EpochCluster) => view.volumeJobs.all().find(isExpireJob);
const leases = ({ view }: EpochCluster) =>
  view.volumeJobs
    .all()
    .filter(isLease)
    .map((lease) => `${leasedNames(lease).join("+")} ${lease.nodeId}`)
    .sort();

function setStatus(cluster: EpochCluster, isJob: typeof isLease, status: Partial<VolumeJobStatus>): void {
  const job = cluster.view.volumeJobs.all().find(isJob) ?? assert.fail("no such job");
  cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, ...status } }));
  cluster.settle();
}

/** The standby runs no job until it is removed from `silent`. */
function loseHome(cluster: EpochCluster, hostAnswers?: true): void {
  cluster.silent.add("b");
  cluster.lose("a", hostAnswers);
  cluster.settle();
}

function letStandbyAnswer(cluster: EpochCluster): void {
  cluster.silent.delete("b");
  cluster.settle();
}

test("a group has one lease and one interval, and fails over in one transaction", async () => {
  const cluster = shop();
  const group = ["data", "uploads", "wal"];
  assert.deepEqual([nodesOf(cluster), leases(cluster), problems(cluster)], ["a", ["data+uploads+wal b"], [""]]);
  for (const { work } of cluster.view.volumeJobs.all())
    assert.partialDeepStrictEqual(
      work?.value,
      work?.$case === "lease" ? { maxLossMs: 20_000, isShort: true } : { group, intervalMs: 4_500 },
    );
  const { impacts } = await predict(whatIfDeps(cluster), ["a"], new AbortController().signal);
  assert.match(impacts.find(({ name }) => name === "web")?.detail ?? "", /restart elsewhere after 10 seconds/);
  cluster.store.subscribe(() => assert.match(nodesOf(cluster), /^[ab]$/));
  loseHome(cluster);
  assert.partialDeepStrictEqual(expireJob(cluster), { nodeId: "b", work: { value: { revokes: false } } });
  letStandbyAnswer(cluster);
  assert.deepEqual(
    homes(cluster).map(({ activation, nodeId }) => [nodeId, activation?.awaitsLease]),
    group.map(() => ["b", true]),
  );
  assert.equal(cluster.running("web").filter(({ nodeId }) => nodeId === "b").length, 2);
  assert.deepEqual([leases(cluster), expireJob(cluster)], [["data+uploads+wal c"], undefined]);
  const copiesOf = (name: string) => cluster.view.volumes.byName(name);
  const [first, ...rest] = group.map((name) => volumeFailedOver(copiesOf(name), copiesOf));
  assert.match(JSON.stringify(first), /volume data lost any writes.*The same happened to uploads, wal/);
  assert.deepEqual(rest, ["well", "well"]);
});

test("the lease is revoked after 30 seconds, or 3 minutes while the host responds, and a returning home stays", () => {
  for (const [ms, hostAnswers] of [[30_000], [180_000, true]] as const) {
    const cluster = shop();
    const before = cluster.view.volumeJobs.all().find(isLease)?.id;
    loseHome(cluster, hostAnswers);
    cluster.settle(ms - 1);
    assert.equal(expireJob(cluster) === undefined, hostAnswers === true);
    cluster.settle(1);
    assert.partialDeepStrictEqual(expireJob(cluster)?.work?.value, { revokes: true });
    cluster.bringBack("a");
    cluster.settle();
    assert.deepEqual([nodesOf(cluster), expireJob(cluster)], ["a", undefined]);
    assert.notEqual(cluster.view.volumeJobs.all().find(isLease)?.id, before);
  }
});

test("a short outage and an election keep the lease", () => {
  const cluster = shop();
  loseHome(cluster);
  const job = expireJob(cluster);
  cluster.newLeader();
  cluster.settle();
  assert.equal(expireJob(cluster)?.id, job?.id);
  cluster.bringBack("a");
  cluster.settle();
  assert.deepEqual([problems(cluster), expireJob(cluster)], [[""], undefined]);
});

test("the lease outlasts a stall of the standby's daemon by a minute", () => {
  const cluster = shop();
  const stall = (ms: number) => {
    cluster.lose("b", true);
    cluster.settle();
    cluster.settle(ms);
  };
  stall(59_999);
  assert.deepEqual(problems(cluster), ["the daemon of its standby host-b does not respond"]);
  cluster.bringBack("b");
  cluster.settle();
  assert.deepEqual(problems(cluster), [""]);
  stall(60_000);
  assert.deepEqual(leases(cluster), []);
});

/** Drains the standby, whose replacement c runs no job until it is removed from `silent`. */
function drainStandby(change: { readonly drainForce?: true; readonly drainMovesVolumes?: true } = {}): EpochCluster {
  const cluster = shop();
  cluster.silent.add("c");
  const availability = NodeSpec_Availability.DRAIN;
  cluster.changeNode("b", (node) => ({ ...node, spec: { ...node.spec, availability, ...change } }));
  cluster.settle();
  return cluster;
}

test("a drained standby protects until its replacement can, unless the drain is forced", () => {
  const cluster = drainStandby();
  assert.deepEqual([leases(cluster), problems(cluster)], [["data+uploads+wal b"], [""]]);
  cluster.silent.delete("c");
  cluster.settle();
  assert.deepEqual(leases(cluster), ["data+uploads+wal c"]);
  assert.deepEqual(leases(drainStandby({ drainForce: true })), []);
});

test("a drained standby takes over, and runs the tasks unless its drain moves the volumes on", () => {
  for (const drainMovesVolumes of [undefined, true] as const) {
    const cluster = drainStandby(drainMovesVolumes && { drainMovesVolumes });
    const tasks = () => ["db", "web"].flatMap((id) => cluster.running(id).map(({ nodeId }) => nodeId)).join("");
    loseHome(cluster);
    letStandbyAnswer(cluster);
    assert.equal(nodesOf(cluster), "b");
    cluster.silent.delete("c");
    cluster.settle();
    arm(cluster);
    assert.equal(tasks(), drainMovesVolumes ? "ccc" : "bbb");
  }
});

test("other tasks leave room on the standby for a service that only reads the group's volume", () => {
  const cluster = shop();
  cluster.start("report", [local("data", { readOnly: true })], { memoryBytes: 5e9 });
  loseHome(arm(cluster));
  cluster.createService("other", specOf("other", [], { replicas: 2, memoryBytes: 2e9, constraints: ["node.id!=c"] }));
  cluster.settle();
  assert.match(cluster.reasonOf("other"), /resources kept for a failover on 1 node/);
  letStandbyAnswer(cluster);
  assert.deepEqual([cluster.running("report").at(-1)?.nodeId, cluster.running("other").length], ["b", 1]);
});

test("a move and a shutdown take the whole group", () => {
  const cluster = shop();
  cluster.commit((tx) => startMove(tx, { name: "uploads", nodeRef: "c", fromRef: "" }, "move"));
  cluster.settle();
  assert.deepEqual([nodesOf(arm(cluster)), problems(cluster)], ["c", [""]]);
  const standby = homes(cluster)[0].protection?.standbyNodeId;
  cluster.changeNode("c", (node) => ({ ...node, description: { ...node.description, shuttingDown: true } }));
  cluster.settle();
  assert.deepEqual(
    [nodesOf(cluster), cluster.view.volumes.all().some(({ lostWrites }) => lostWrites)],
    [standby, false],
  );
});

test("a deployer's mount of another stack's volume links nothing", () => {
  const cluster = emptyCluster();
  cluster.stacks.set("data", "shop");
  cluster.start("db", [guarded("data")]);
  const onHome = { constraints: ["node.id==a"] };
  cluster.start("other", [local("files")], onHome);
  cluster.createService(
    "rival",
    specOf(
      "rival",
      [local("files", { readOnly: true }), { ...guarded("data"), readOnly: true, volumeStack: "rival" }],
      onHome,
    ),
  );
  cluster.settle();
  assert.equal(arm(cluster).view.volumes.get("a.data")?.protection?.problem, "");
});

test("a standby that is behind raises one alert after a minute, and takes over only once it has caught up", () => {
  const cluster = shop();
  cluster.silent.add("b");
  setStatus(cluster, isLease, { isBehind: true });
  assert.match(problems(cluster).join(), /^its standby has fallen further behind[^,]*$/);
  const alerts = (ms: number) =>
    homes(cluster).filter((home) => typeof volumeUnprotected([home], cluster.nowMs + ms) === "object");
  assert.deepEqual([alerts(59_999).length, alerts(60_000).length], [0, 1]);
  loseHome(cluster);
  setStatus(cluster, isExpireJob, { state: VolumeJobStatus_State.FAILED, error: "too old" });
  letStandbyAnswer(cluster);
  cluster.settle(600_000);
  assert.deepEqual([nodesOf(cluster), problems(cluster)], ["a", ["its standby cannot take over: too old"]]);
  setStatus(cluster, isLease, { isBehind: undefined });
  cluster.setDisk("b.data", { replicatedAtMs: cluster.nowMs });
  cluster.settle();
  assert.equal(nodesOf(cluster), "b");
});

test("groups merge onto one standby, and split again", () => {
  const cluster = emptyCluster();
  const on = (other: string) => ({ constraints: [`node.id!=${other}`] });
  const regroup = (mount: typeof member) => {
    for (const name of ["x", "y"]) cluster.updateService(name, () => specOf(name, [mount(name)]));
    cluster.settle(60_000);
    cluster.settle(60_000);
    return [leases(arm(cluster)), cluster.jobs().filter((job) => job.startsWith("replicate")), problems(cluster)];
  };
  for (const [name, other] of [
    ["x", "c"],
    ["y", "b"],
  ]) {
    cluster.start(name, [guarded(name)], { constraints: ["node.id==a"] });
    cluster.updateService(name, () => specOf(name, [guarded(name)], on(other)));
    cluster.settle();
  }
  assert.deepEqual(leases(cluster), ["x b", "y c"]);
  assert.deepEqual(regroup(member), [["x+y b"], ["replicate b", "replicate b"], [""]]);
  assert.deepEqual(regroup(guarded), [["x b", "y b"], ["replicate b", "replicate b"], [""]]);
});

test("a group whose links change while its home is down fails over as its lease says", () => {
  const cluster = shop();
  loseHome(cluster);
  cluster.updateService("web", () => specOf("web", [replicated("uploads")]));
  cluster.createService("mail", specOf("mail", [member("queue")]));
  cluster.settle();
  assert.deepEqual(leases(cluster), ["data+uploads+wal b"]);
  letStandbyAnswer(cluster);
  assert.deepEqual(
    homes(cluster).flatMap(({ name, nodeId }) => (name === "queue" ? [] : nodeId)),
    ["b", "b", "b"],
  );
});

test("a group says what keeps it from failing over", () => {
  const causes: readonly (readonly [(cluster: EpochCluster) => unknown, RegExp])[] = [
    [
      (cluster) => cluster.start("mail", [member("queue")], { constraints: ["node.id==c"] }),
      /volume data on host-a and volume queue on host-c: run "tsswarm volume move queue host-a"/,
    ],
    [
      (cluster) => cluster.start("cron", [local("files")], { follows: ["db"] }),
      /volume files, which does not fail over/,
    ],
    [
      (cluster) => [cluster.silent.add("b"), cluster.start("mail", [member("queue")])],
      /no complete replica of volume queue/,
    ],
  ];
  for (const [cause, problem] of causes) {
    const cluster = shop();
    cause(cluster);
    cluster.settle();
    assert.deepEqual(leases(cluster), []);
    for (const { protection } of homes(cluster))
      if (protection !== undefined) assert.match(protection.problem, problem);
  }
});

test("an old standby gets neither a group nor a short lease", () => {
  const cluster = emptyCluster();
  for (const id of ["b", "c"]) setVersion(cluster, id, "0.4.0");
  const slow = (name: string) => guarded(name, { "failover-max-loss": "5m" });
  cluster.start("db", [slow("data"), slow("wal")]);
  assert.match(problems(cluster).join(), /once the cluster's upgrade is finished/);
  cluster.updateService("db", () => specOf("db", [slow("data")]));
  cluster.settle(60_000);
  assert.deepEqual(leases(cluster), ["data b"]);
  assert.doesNotMatch(JSON.stringify(cluster.view.volumeJobs.all()), /isShort|"group":\["/);
});

test("the same name links nothing across stacks or slots", () => {
  const cluster = emptyCluster();
  cluster.start("etcd", [{ ...member("etcd"), source: "etcd-{{.Task.Slot}}" }], { replicas: 2 });
  for (const name of ["x", "y"])
    cluster.createService(name, { ...specOf(name, [member(name)]), labels: { "com.docker.stack.namespace": name } });
  cluster.settle();
  assert.deepEqual(
    leases(cluster).map((lease) => lease.split(" ")[0]),
    ["etcd-1", "etcd-2", "x", "y"],
  );
});

test("a manual failover and its cancellation take the whole group", () => {
  const cluster = shop();
  loseHome(cluster);
  const { replicas, warnings } = cluster.failover("uploads", { force: true });
  assert.deepEqual([replicas.length, warnings, leases(cluster), expireJob(cluster)], [3, [], [], undefined]);
  assert.ok(homes(cluster).every(({ activation }) => activation?.awaitsLease));
  cluster.commit((tx) => cancelFailover(tx, tx.volumes.get("b.wal") ?? assert.fail()));
  assert.equal(nodesOf(cluster), "a");
});

test("the largest group fits one transaction, and a larger one is unprotected", () => {
  const cluster = emptyCluster();
  const mounts = Array.from({ length: GROUP_VOLUMES_MAX }, (_, index) => member(`v${index}`, { replicas: "3" }));
  cluster.start("db", mounts);
  loseHome(arm(cluster));
  letStandbyAnswer(cluster);
  assert.equal(nodesOf(cluster), "b");
  cluster.start("web", [member("uploads")]);
  assert.match(problems(cluster).join(), /^33 volumes are linked/);
});
