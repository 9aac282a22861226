// When the leader promotes a standby, and what it answers the home.

import assert from "node:assert/strict";
import { test } from "node:test";
import { hasMovingTasks } from "../../../../../../manager/mechanisms/orchestrator/host-shutdown.ts";
import { armLease, disarmLease, isLease } from "../../../../../../manager/mechanisms/volumes/failover/leases.ts";
import { cancelFailover } from "../../../../../../manager/mechanisms/volumes/replicas/cancel-failover.ts";
import { NodeStatus_State } from "../../../../../../proto/gen/objects.ts";
import { EndpointSpec, NodeRole, PortConfig, PortConfig_PublishMode } from "../../../../../../proto/gen/specs.ts";
import { VolumeLeaseRequest } from "../../../../../../proto/gen/volume-jobs.ts";
import { type EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { arm, protectedCluster, unarmedCluster } from "./cluster.ts";

const copyOn = ({ view }: EpochCluster, node: string) => view.volumes.get(`${node}.data`) ?? assert.fail(node);
const homeOf = ({ view }: EpochCluster) => view.volumes.byName("data").find((copy) => copy.homeOf.length > 0)?.nodeId;
const requestOf = ({ view }: EpochCluster) =>
  VolumeLeaseRequest.create({ volume: "data", standbyNodeId: "b", leaseId: view.volumeJobs.all().find(isLease)?.id });

function lose(cluster: EpochCluster, ms: number, hostAnswers?: true): void {
  cluster.lose("a", hostAnswers);
  cluster.settle();
  cluster.settle(ms);
}

test("the standby is promoted after 30 seconds, or 3 minutes while the host responds, and nothing fails back", () => {
  for (const [ms, hostAnswers] of [[30_000], [180_000, true]] as const) {
    const cluster = protectedCluster();
    const request = requestOf(cluster);
    lose(cluster, ms - 1, hostAnswers);
    assert.equal(homeOf(cluster), "a");
    cluster.settle(1);
    assert.deepEqual([cluster.running("db").at(-1)?.nodeId, copyOn(cluster, "b").activation?.awaitsLease], ["b", true]);
    assert.deepEqual(
      cluster.commit((tx) => disarmLease(tx, "a", request)),
      { replaced: true },
    );
    cluster.bringBack("a");
    cluster.settle(600_000);
    assert.equal(homeOf(cluster), "b");
  }
});

test("a request to arm that arrives after the disarming, or from another node, causes no failover", () => {
  const cluster = unarmedCluster();
  const request = requestOf(cluster);
  assert.throws(() => cluster.commit((tx) => armLease(tx, "b", request)), /has ended the lease/);
  assert.deepEqual(
    cluster.commit((tx) => disarmLease(tx, "a", request)),
    { replaced: false },
  );
  cluster.settle();
  assert.throws(() => cluster.commit((tx) => armLease(tx, "a", request)), /has ended the lease/);
  lose(cluster, 600_000);
  assert.equal(homeOf(cluster), "a");
});

test("the home's reason for disarming is shown until it has armed another lease", () => {
  const cluster = protectedCluster();
  cluster.commit((tx) => disarmLease(tx, "a", { ...requestOf(cluster), reason: "too slow" }));
  cluster.settle();
  const problem = "it is waiting for a lease from its standby: too slow";
  assert.partialDeepStrictEqual(copyOn(cluster, "a").protection, { problem, lost: true });
  assert.partialDeepStrictEqual(copyOn(arm(cluster), "a").protection, { problem: "", disarmReason: "", lost: false });
});

test("confirming a home takes a commit even if the lease is unknown, so a deposed leader cannot do it", () => {
  const cluster = protectedCluster();
  const [before, request] = [cluster.view.version, requestOf(cluster)];
  cluster.commit((tx) => disarmLease(tx, "a", { ...request, leaseId: "other" }));
  assert.deepEqual([cluster.view.version, requestOf(cluster)], [before + 1, request]);
});

test("an election keeps the lease, and gives a down home time to find the new leader", () => {
  const cluster = protectedCluster();
  lose(cluster, 29_000);
  cluster.newLeader();
  cluster.setState("b", NodeStatus_State.UNKNOWN);
  cluster.settle();
  cluster.bringBack("b");
  cluster.settle(29_000);
  assert.equal(homeOf(cluster), "a");
  cluster.settle(1_000);
  assert.equal(homeOf(cluster), "b");
});

test("a standby that was lost after the home takes over when it returns", () => {
  const cluster = protectedCluster();
  lose(cluster, 1_000);
  cluster.lose("b");
  cluster.settle(3_600_000);
  assert.equal(homeOf(cluster), "a");
  cluster.bringBack("b");
  cluster.settle();
  assert.equal(homeOf(cluster), "b");
});

test("other tasks leave room on the standby for a pending failover", () => {
  const cluster = protectedCluster({ memoryBytes: 5e9 });
  lose(cluster, 0);
  cluster.createService("web", specOf("web", [], { replicas: 2, memoryBytes: 2e9, constraints: ["node.id!=c"] }));
  cluster.settle();
  assert.match(cluster.reasonOf("web"), /resources kept for a failover on 1 node/);
  cluster.settle(30_000);
  assert.deepEqual([cluster.running("db").at(-1)?.nodeId, cluster.running("web").length], ["b", 1]);
});

test("a pending failover survives a demotion of the home, another maximum loss and a rival for its host port", () => {
  const ports = [PortConfig.create({ publishedPort: 80, targetPort: 80, publishMode: PortConfig_PublishMode.HOST })];
  const endpoint = EndpointSpec.create({ ports });
  const cluster = protectedCluster({ endpoint });
  lose(cluster, 0);
  cluster.changeNode("a", (node) => ({ ...node, spec: { ...node.spec, role: NodeRole.WORKER } }));
  cluster.updateService("db", () => specOf("db", [replicated("data", { "failover-max-loss": "5m" })], { endpoint }));
  cluster.createService("web", specOf("web", [], { endpoint, constraints: ["node.id!=c"] }));
  cluster.settle();
  cluster.settle(30_000);
  assert.equal(cluster.running("db").at(-1)?.nodeId, "b");
});

test("two volumes of one node do not count on the same room", () => {
  const cluster = protectedCluster({ memoryBytes: 3e9 });
  cluster.start("big", [], { memoryBytes: 3e9, constraints: ["node.id==b"] });
  const mounts = [replicated("archive", { "failover-max-loss": "5m" })];
  assert.equal(cluster.start("db2", mounts, { memoryBytes: 3e9, constraints: ["node.id!=c"] }).nodeId, "a");
  assert.equal(copyOn(arm(cluster), "a").protection?.problem, "");
  assert.match(cluster.view.volumes.get("a.archive")?.protection?.problem ?? "", /host-b cannot run service db2/);
});

test("a manual failover prefers the standby to a fresher replica", () => {
  const cluster = protectedCluster();
  cluster.updateService("db", () => specOf("db", [replicated("data", { replicas: "3", "failover-max-loss": "5m" })]));
  cluster.settle();
  lose(arm(cluster), 0);
  cluster.setDisk("c.data", { replicatedAtMs: cluster.nowMs + 1 });
  cluster.settle(1);
  assert.equal(cluster.failover("data", { force: true }).nodeId, "b");
});

test("a volume that its standby could not take over has no lease, and says why", () => {
  const causes: readonly (readonly [(cluster: EpochCluster) => unknown, RegExp])[] = [
    [
      (cluster) => cluster.start("big", [], { memoryBytes: 5e9, constraints: ["node.id==b"] }),
      /host-b cannot run service db/,
    ],
    [(cluster) => cluster.lose("b"), /replica on host-b cannot be promoted/],
    [(cluster) => cluster.removeNode("c"), /needs 3 managers/],
    [(cluster) => cluster.start("app", [local("files")], { follows: ["db"] }), /must stay with volume files/],
  ];
  for (const [cause, problem] of causes) {
    const cluster = protectedCluster({ memoryBytes: 5e9 });
    cluster.silent.add("c");
    cause(cluster);
    cluster.settle();
    assert.match(copyOn(cluster, "a").protection?.problem ?? "", problem);
    assert.deepEqual([requestOf(cluster).leaseId, copyOn(cluster, "a").protection?.lost], ["", true]);
  }
});

test("a shutdown of the standby counts as planned", () => {
  const cluster = protectedCluster();
  cluster.changeNode("b", (node) => ({ ...node, description: { ...node.description, shuttingDown: true } }));
  cluster.settle();
  assert.deepEqual([requestOf(cluster).leaseId, copyOn(cluster, "a").protection?.lost], ["", false]);
});

test("the lease ends with the option", () => {
  const cluster = protectedCluster();
  cluster.updateService("db", () => specOf("db", [replicated("data")]));
  cluster.settle();
  assert.deepEqual([cluster.jobs(), copyOn(cluster, "a").protection], [["replicate b"], undefined]);
});

test("a host that shuts down waits for a move to the standby, and fails over if it is gone before that", () => {
  const cluster = protectedCluster();
  const isHeld = () => hasMovingTasks(cluster.view, cluster.view.nodes.get("a") ?? assert.fail());
  cluster.silent.add("b");
  cluster.changeNode("a", (node) => ({ ...node, description: { ...node.description, shuttingDown: true } }));
  assert.ok(isHeld());
  cluster.settle();
  assert.deepEqual([isHeld(), cluster.view.volumeMoves.all().map((move) => move.targetNodeId)], [true, ["b"]]);
  cluster.silent.clear();
  lose(cluster, 600_000);
  assert.deepEqual([isHeld(), homeOf(cluster), cluster.view.volumeMoves.count()], [false, "b", 1]);
});

test("a manual failover also waits for the lease, and a cancelled one is not repeated", () => {
  for (const isManual of [true, false]) {
    const cluster = protectedCluster();
    const request = requestOf(cluster);
    cluster.silent.add("b");
    lose(cluster, isManual ? 0 : 30_000);
    if (isManual) cluster.failover("data", { force: true });
    assert.equal(copyOn(cluster, "b").activation?.awaitsLease, true);
    cluster.commit((tx) => cancelFailover(tx, copyOn(cluster, "b")));
    cluster.settle(600_000);
    assert.deepEqual([homeOf(cluster), copyOn(cluster, "a").lostWrites], ["a", undefined]);
    assert.deepEqual(
      cluster.commit((tx) => disarmLease(tx, "a", request)),
      { replaced: false },
    );
  }
});

test("a restored state learns of a failover from the standby before it answers the home", () => {
  const cluster = protectedCluster();
  const disarm = () => cluster.commit((tx) => disarmLease(tx, "a", requestOf(cluster)));
  cluster.changeNode("b", (node) => ({ ...node, volumesUnreported: true }));
  assert.throws(disarm, /waiting for a volume report from host-b/);
  cluster.setDisk("b.data", { ...cluster.disks.get("a.data"), epoch: cluster.nowMs / 1_000 + 60 });
  cluster.reportVolumes("b");
  assert.deepEqual(disarm(), { replaced: true });
});
