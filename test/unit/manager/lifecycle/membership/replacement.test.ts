// Tests when a manager is replaced and by which worker. `npm run sim -- --managers` tests the steps with real Raft.

import assert from "node:assert/strict";
import { test } from "node:test";
import { describeManagers } from "../../../../../deploy/client/describe/managers.ts";
import { listAlerts } from "../../../../../manager/features/alerts/list.ts";
import { theCluster } from "../../../../../manager/persistence/store/lookups.ts";
import type { MemberView } from "../../../../../manager/persistence/replication/group-log.ts";
import { ManagerReplacer } from "../../../../../manager/lifecycle/membership/replacement/replacer.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { unavailable } from "../../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { Maintenance, Maintenance_State } from "../../../../../proto/gen/maintenance.ts";
import { Cluster, Node, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { normalizeCluster, normalizeNode } from "../../../../../proto/model/objects.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";
import { CATALOG } from "../../../../../manager/features/catalog.ts";

const { MANAGER, WORKER } = NodeRole;
const { DOWN, READY, UNKNOWN } = NodeStatus_State;
const ON = "swarm update --managers 3 --manager-constraint-add node.labels.trusted==true";
const WORKERS_ONLY = "service create --name db --constraint node.role==worker --constraint node.id==w1";

type Patch = Partial<Record<keyof Node, unknown>> & { spec?: object; status?: object; description?: object };

/** Has the managers m1 to m3, of which m3 is dead, the trusted worker w1 and the untrusted w2. */
class Group extends RouteCluster {
  readonly members = new Map<string, MemberView>();
  hasQuorum = true;
  readonly #clock = { ...systemClock, now: () => this.fake.nowMs, monotonicMs: () => this.fake.nowMs };
  #replacer = this.elect();

  static async open(): Promise<Group> {
    const group = new Group();
    for (const id of ["m1", "m2", "m3", "w1", "w2"]) {
      group.fake.addNode(id);
      group.patch(id, { description: { hostname: id, engineVersion: VERSION } });
      if (id.startsWith("m")) group.join(id);
    }
    group.trust("w1");
    group.kill("m3");
    await group.accepts(ON);
    return group;
  }

  elect(): ManagerReplacer {
    const log = {
      members: () => [...this.members.values()],
      readBarrier: () => (this.hasQuorum ? Promise.resolve() : Promise.reject(unavailable("no quorum"))),
      removeMember: (raftId: number) => Promise.resolve(void this.members.delete(raftId.toString(36))),
    };
    const { stallClock, store } = this.fake;
    return new ManagerReplacer({
      operations: CATALOG.operations,
      store,
      stallClock,
      log,
      clock: this.#clock,
      logger: silentLogger,
    });
  }

  patch(id: string, patch: Patch): void {
    this.fake.changeNode(id, (node) => {
      const nested = (["spec", "status", "description"] as const).map((key) => [key, { ...node[key], ...patch[key] }]);
      return normalizeNode(Node.create({ ...node, ...patch, ...Object.fromEntries(nested) } as Node));
    });
  }

  patchCluster(patch: object): void {
    this.fake.commit((tx) => tx.clusters.update(normalizeCluster(Cluster.create({ ...theCluster(tx), ...patch }))));
  }

  trust(id: string, zone = ""): void {
    this.patch(id, { spec: { labels: { trusted: "true", zone } } });
  }

  join(nodeId: string, change: Partial<MemberView> = {}): void {
    const isSelf = nodeId === "m1";
    const health = { isLearner: false, reachable: true, isCaughtUp: true, isDiskFull: false, program: undefined };
    this.members.set(nodeId, {
      nodeId,
      raftId: parseInt(nodeId, 36),
      addr: "",
      isSelf,
      isLeader: isSelf,
      ...health,
      ...change,
    });
    this.patch(nodeId, { role: MANAGER, spec: { role: MANAGER }, status: { state: READY } });
  }

  kill(id: string): void {
    this.join(id, { reachable: false });
    this.patch(id, { status: { state: DOWN } });
  }

  /** Does what the role manager does after a demotion. */
  dismiss(id: string): void {
    this.members.delete(id);
    this.patch(id, { role: WORKER, spec: { role: WORKER }, heldRootDigest: "root", status: { state: READY } });
  }

  /** Returns the described state. */
  async after(minutes: number, { elects = false } = {}): Promise<string> {
    if (elects) this.#replacer = this.elect();
    for (const ms of [0, minutes * 60_000, 0]) {
      this.fake.nowMs += ms;
      await this.#replacer.step(new AbortController().signal);
    }
    return describeManagers(theCluster(this.fake.view), this.fake.nowMs)?.text ?? "off";
  }

  get managers(): string {
    return this.fake.view.nodes
      .all()
      .flatMap(({ id, spec }) => (spec.role === MANAGER ? id : []))
      .sort()
      .join(" ");
  }

  alert(name: string): string {
    const alerts = [...listAlerts({ ...CATALOG, store: this.fake.store, clock: this.#clock })].flatMap(
      (page) => page.alerts,
    );
    return alerts.find(({ event }) => event === name)?.reason ?? "";
  }
}

type Case = readonly [change: (group: Group) => unknown, expected: RegExp];

const MAINTENANCE = { maintenance: Maintenance.create({ state: Maintenance_State.RUNNING }) };
const OBSTACLES: readonly Case[] = [
  [(group) => group.patchCluster({ restore: {} }), /being restored: finish with .*--apply/],
  [(group) => group.patchCluster({ rootCa: { rotation: {} } }), /root CA is being rotated/],
  [
    (group) => {
      group.patchCluster({ autolock: { key: "key" } });
      group.patch("m3", { status: { locked: true } });
    },
    /only locked/,
  ],
];

test("the setting needs a constraint that a node cannot meet by itself, and survives other updates", async () => {
  const cluster = new RouteCluster();
  const stored = (): unknown => theCluster(cluster.fake.view).spec.managers;
  await cluster.rejects("swarm update --managers 3", /needs a constraint/);
  await cluster.rejects(ON.replace("==", "!="), /needs a constraint with ==/);
  await cluster.rejects(ON.replace("3", "4"), /must be 3, 5, 7 or 0/);
  await cluster.rejects(`${ON} --manager-replace-after 0s`, /from 1s/);
  await cluster.rejects("swarm update --manager-replace-after 1m", /is off/);
  for (const claim of ["node.hostname==a", "engine.labels.a==b", "node.ip==10.0.0.1", "node.role==worker"])
    await cluster.rejects(`${ON} --manager-constraint-add ${claim}`, /cannot set for itself/);
  await cluster.accepts(ON);
  await cluster.rejects("swarm update --manager-constraint-rm node.labels.trusted==true", /needs a constraint/);
  await cluster.accepts("swarm update --manager-replace-after 1m");
  await cluster.accepts("swarm update --task-history-limit 2");
  assert.deepEqual(stored(), { count: 3, constraints: ["node.labels.trusted==true"], replaceAfterMs: 60_000 });
  await cluster.accepts("swarm update --managers 0");
  assert.equal(stored(), undefined);
});

test("removes the dead voter only with a quorum and a ready learner, and at most once an hour", async () => {
  const group = await Group.open();
  assert.equal(await group.after(14), "manager m3 is down; a promotion is due in 1m0s");
  assert.equal(await group.after(1, { elects: true }), "w1 is being promoted to replace m3");
  for (const flaw of [{ isCaughtUp: false }, { reachable: false }, { isDiskFull: true }]) {
    group.join("w1", { isLearner: true, ...flaw });
    await group.after(1);
  }
  group.join("w1", { isLearner: true });
  group.hasQuorum = false;
  await assert.rejects(group.after(0), /no quorum/);
  assert.ok(group.members.has("m3"));
  group.hasQuorum = true;
  await group.after(0);
  assert.equal(group.managers, "m1 m2 w1");
  group.join("w1");
  await group.after(0);
  assert.match(group.alert("manager-replacement"), /^w1 was promoted to replace m3\. m3 had .* swarm ca --rotate/);
  group.dismiss("m3");
  group.trust("m3");
  group.kill("m2");
  assert.match(await group.after(56, { elects: true }), /less than an hour ago/);
  assert.equal(await group.after(1), "m3 is being promoted to replace m2");
});

test("promotes nobody, and the alert says why", async () => {
  const w1 = (patch: Patch) => (group: Group) => group.patch("w1", patch);
  const cases: readonly Case[] = [
    ...OBSTACLES,
    [w1({ spec: { labels: {} } }), /no worker meets node.labels.trusted==true/],
    [w1({ status: { state: DOWN } }), /w1 is down/],
    [w1({ description: { shuttingDown: true } }), /w1 is shutting down/],
    [w1({ description: { engineVersion: "0.3.0" } }), /leader's version/],
    [w1({ description: { diskNearlyFull: true } }), /disk space/],
    [w1({ description: { tunnel: { ownAddrs: ["10.0.0.2"] } }, status: { addr: "192.0.2.1" } }), /behind NAT/],
    [(group) => group.dismiss("w1"), /w1 was demoted/],
    [(group) => group.patch("w2", { spec: { role: MANAGER } }), /role of w2 is still changing/],
    [(group) => ["m2", "m3"].map((id) => group.dismiss(id)), /two managers are less available/],
    [(group) => group.accepts(`${WORKERS_ONLY} db`).then(() => group.fake.settle()), /worker-only service db/],
    [(group) => group.accepts(`${WORKERS_ONLY} --replicas 0 db`), /last node for a worker-only service/],
    [
      async (group) => {
        await group.accepts("service create --name db --constraint node.role==worker --replicas 0 db");
        for (const [id, homeOf] of Object.entries({ w1: [], w2: ["db"] }))
          group.fake.commit((tx) =>
            tx.volumes.create(withMeta(VolumeCopy.create({ id: `v-${id}`, name: "data", nodeId: id, homeOf }))),
          );
      },
      /volume of the worker-only service db/,
    ],
    [(group) => group.accepts("swarm update --router-constraint-add node.role==worker"), /stop serving routes/],
  ];
  for (const [change, expected] of cases) {
    const group = await Group.open();
    await change(group);
    const before = group.managers;
    await group.after(15);
    assert.match(group.alert("manager-missing"), expected);
    assert.equal(group.managers, before);
  }
});

test("cancels a replacement before the removal, and demotes the new node again", async () => {
  const cases: readonly Case[] = [
    ...OBSTACLES,
    [(group) => group.patchCluster(MAINTENANCE), /reboot is in progress/],
    [(group) => group.join("m3"), /cancelled: m3 is back\.$/],
    [(group) => group.accepts("swarm update --managers 0"), /turned off/],
    [(group) => group.patch("w1", { spec: { labels: {} } }), /no longer meets/],
    [(group) => group.dismiss("w1"), /w1 was demoted/],
  ];
  for (const [change, expected] of cases) {
    const group = await Group.open();
    await group.after(15);
    group.join("w1", { isLearner: true });
    await change(group);
    await group.after(0);
    assert.match(group.alert("manager-replacement"), expected);
    assert.deepEqual([group.managers, group.members.has("m3")], ["m1 m2 m3", true]);
  }
});

test("prefers a zone without a manager, gives up after five minutes, and then tries another worker", async () => {
  const group = await Group.open();
  for (const [id, zone] of Object.entries({ m1: "a", m2: "b", m3: "c", w1: "a", w2: "c" })) group.trust(id, zone);
  await group.after(15);
  assert.match(await group.after(4), /^w2 is being promoted/);
  await group.after(1);
  assert.match(group.alert("manager-replacement"), /w2 did not join/);
  assert.equal(group.managers, "m1 m2 m3");
  group.dismiss("w2");
  assert.match(await group.after(55), /^w1 is being promoted/);
});

test("the delay starts after maintenance, and a worker must have been up for as long", async () => {
  const group = await Group.open();
  group.patchCluster(MAINTENANCE);
  await group.after(60);
  group.patchCluster({ maintenance: undefined });
  group.patch("w1", { status: { state: DOWN } });
  assert.match(await group.after(10), /due in 5m/);
  group.patch("w1", { status: { state: UNKNOWN } });
  assert.match(await group.after(5), /due in 0s/);
  group.patch("w1", { status: { state: READY } });
  assert.match(await group.after(9), /w1 was down recently/);
  assert.match(await group.after(1), /^w1 is being promoted/);
});

test("the time that a manager was locked does not count", async () => {
  const group = await Group.open();
  group.patchCluster({ autolock: { key: "key" } });
  group.patch("m3", { status: { locked: true } });
  await group.after(60);
  group.patch("m3", { status: { locked: undefined } });
  assert.match(await group.after(1), /due in 14m/);
});

test("leaves extra managers alone, and fills the place of a demoted one with another node", async () => {
  const group = await Group.open();
  group.join("w2");
  assert.equal(await group.after(60), "keeping 3 managers");
  assert.equal(group.managers, "m1 m2 m3 w2");
  group.trust("m3");
  for (const id of ["m3", "w2"]) group.dismiss(id);
  assert.equal(await group.after(15), "w1 is being promoted");
  group.join("w1");
  assert.match(await group.after(0), /last change: w1 was promoted$/);
  await group.after(25 * 60);
  assert.equal(group.alert("manager-replacement"), "");
});

test("uses a manager that a user added, and never demotes it", async () => {
  const group = await Group.open();
  group.join("w2", { isLearner: true });
  await group.after(15);
  await group.after(6);
  assert.equal(group.managers, "m1 m2 w2");
});

test("the alert names a service that needs the old node as a manager", async () => {
  const group = await Group.open();
  await group.accepts("service create --name db --constraint node.role==manager --constraint node.id==m3 db");
  await group.after(15);
  group.join("w1");
  await group.after(0);
  assert.match(group.alert("manager-replacement"), /tasks of service db will wait/);
});

test("a dead manager that the user demotes during its replacement is not promoted again", async () => {
  for (const isByUser of [true, false]) {
    const group = await Group.open();
    await group.after(15);
    if (isByUser) group.dismiss("m3");
    group.join("w1", { isLearner: true });
    await group.after(0);
    group.join("w1");
    await group.after(0);
    assert.equal(group.managers, "m1 m2 w1");
    assert.deepEqual(theCluster(group.fake.view).managers?.eligibleNodeIds, isByUser ? [] : ["m3"]);
  }
});
