// Tests that an operation keeps its ID until it has ended, how it ends, and who may see and cancel it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { deployerControl } from "../../../../manager/control/deployer/control.ts";
import { scopedReads } from "../../../../manager/control/scope/reads.ts";
import { Scope } from "../../../../manager/lifecycle/users/scope/scope.ts";
import { restrictReads } from "../../../../manager/control/view/control.ts";
import { copyChangeOf, volumeBlocker } from "../../../../manager/mechanisms/volumes/operations/sources.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import { UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import { Maintenance_State } from "../../../../proto/gen/maintenance.ts";
import { type Operation, Operation_State as State } from "../../../../proto/gen/operations.ts";
import { User, UserRole } from "../../../../proto/gen/users.ts";
import type { OperationKind } from "../../../../proto/model/operation.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { normalizeUser } from "../../../../proto/model/users/user.ts";
import { local } from "../../../support/clusters/volume-cluster.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { OperationsCluster, SIDES } from "./operations-cluster.ts";
import { STARTS, saveMigration } from "./starts.ts";

async function started(kind: OperationKind): Promise<{ cluster: OperationsCluster; ref: string }> {
  const cluster = await OperationsCluster.start(kind === "conversion" ? [SIDES.one] : []);
  await STARTS[kind].request(cluster, SIDES.one, false);
  await cluster.lead();
  return { cluster, ref: (await cluster.control.getOperation({ ref: `${kind}-` }, LOCAL)).id };
}

/** Lets the nodes work until the operation has ended. */
async function ended(cluster: OperationsCluster, ref: string): Promise<Operation> {
  for (let round = 0; round < 400; round += 1) {
    const operation = await cluster.control.getOperation({ ref }, LOCAL);
    if (operation.state !== State.RUNNING) return operation;
    if (!cluster.run() && !cluster.step()) cluster.nowMs += 5_000;
  }
  return assert.fail(`${ref} does not end`);
}

const SUCCEEDING = ["deploy", "update", "backup", "restore", "restore-test", "failover", "activation"] as const;

for (const kind of [...SUCCEEDING, "growth", "conversion", "move"] as const)
  test(`${kind}: its ID shows that it has succeeded`, async () => {
    const { cluster, ref } = await started(kind);
    const { error, state } = await ended(cluster, ref);
    assert.deepEqual([state, error], [State.SUCCEEDED, ""]);
    await assert.rejects(cluster.control.cancelOperation({ ref }, LOCAL), /has ended/);
  });

for (const kind of ["deploy", "drain", "move", "restore", "restore-test", "failover", "conversion"] as const)
  test(`${kind}: it can be cancelled by its ID`, async () => {
    const { cluster, ref } = await started(kind);
    await cluster.control.cancelOperation({ ref }, LOCAL);
    assert.equal((await ended(cluster, ref)).state, State.CANCELLED);
  });

for (const kind of ["backup", "restore", "restore-test", "growth", "conversion"] as const)
  test(`${kind}: it reports its node's error`, async () => {
    const { cluster, ref } = await started(kind);
    cluster.broken.set("a", "the disk is broken");
    const { error, state } = await ended(cluster, ref);
    assert.equal(state, State.FAILED);
    assert.match(error, /the disk is broken/);
  });

test("an update whose task fails has failed, and only its own deployer or an admin reads why", async () => {
  const { cluster, ref } = await started("update");
  for (let round = 0; round < 20; round += 1) {
    for (const task of cluster.wanted("web-one"))
      if (task.status.state === TaskState.STARTING) cluster.report(task, TaskState.FAILED, "password hunter2");
    cluster.run();
    cluster.step();
  }
  const { error, state } = await ended(cluster, ref);
  assert.deepEqual([state, error !== ""], [State.FAILED, true]);
  const viewer = normalizeUser(User.fromPartial({ spec: { name: "eve", role: UserRole.VIEWER } }));
  const seen = await restrictReads(cluster.control, cluster.deps, viewer).getOperation({ ref }, LOCAL);
  assert.deepEqual([seen.state, seen.error], [State.FAILED, "<hidden>"]);
});

test("a deployer sees and cancels their own stack's deploy, but neither another's nor a reboot", async () => {
  const { cluster, ref } = await started("deploy");
  for (const kind of ["deploy", "reboot", "backup"] as const) await STARTS[kind].request(cluster, SIDES.two, false);
  const user = normalizeUser(
    User.fromPartial({ id: "u1", spec: { name: "ci", role: UserRole.DEPLOYER, stacks: ["one"] } }),
  );
  cluster.commit((tx) => tx.users.create(user));
  const [deps, context] = [cluster.deps, { ...LOCAL, user }];
  const reads = scopedReads(cluster.control, deps, new Scope(cluster.view, user));
  const { operations: seen } = await reads.listOperations({}, context);
  assert.deepEqual(seen.map(({ id, kind }) => (id === ref ? "own" : kind)).sort(), ["own", "reboot"]);
  const { operations } = await cluster.control.listOperations({}, LOCAL);
  const foreign = operations.find(({ id, kind }) => kind === "deploy" && id !== ref)?.id ?? "";
  const own = deployerControl(deps, user);
  await assert.rejects(own.cancelOperation({ ref: foreign }, context), { code: "NotFound" });
  await assert.rejects(own.cancelOperation({ ref: "reboot-" }, context), { code: "PermissionDenied" });
  assert.deepEqual(await own.cancelOperation({ ref }, context), { id: ref, kind: "deploy" });
  assert.equal((await ended(cluster, ref)).state, State.CANCELLED);
});

test("a migration blocks until it is done or its record is removed, and says how to get there", async () => {
  const { cluster, ref } = await started("migration");
  const upgrade = (): Promise<unknown> => STARTS.upgrade.request(cluster, SIDES.one, false);
  const reason = { code: "operation-running", fields: { id: ref, kind: "migration" } };
  await assert.rejects(upgrade(), { reason, message: /"tsswarm migrate back one".*"tsswarm config rm tsswarm-migr/ });
  const name = cluster.view.configs.all()[0]?.spec.name ?? "";
  await cluster.control.setFile({ kind: FileKind.CONFIG, ref: name, data: Buffer.from("damaged") }, LOCAL);
  await assert.rejects(upgrade(), /is unreadable: .*"tsswarm config rm/);
  await saveMigration(cluster, { stacks: ["one"], phase: "done" });
  assert.equal((await ended(cluster, ref)).state, State.SUCCEEDED);
  await upgrade();
  // The way back to Docker stays open during the upgrade.
  await saveMigration(cluster, { stacks: ["one"], phase: "copy", target: "docker", attemptId: "back" });
});

test("a scheduled reboot waits for a migration, and names the fix", async () => {
  const { cluster } = await started("migration");
  cluster.changeNode("a", (node) => ({ ...node, host: node.host && { ...node.host, rebootRequired: true } }));
  cluster.patch({ spec: { ...theCluster(cluster.view).spec, rebootWindow: "00:00-23:59" } });
  await cluster.lead();
  await cluster.lead();
  assert.match(theCluster(cluster.view).maintenance?.steps[0]?.message ?? "", /migration of one .*migrate back one/);
  assert.equal(cluster.view.nodes.get("a")?.hostOrder, undefined);
});

test("an upgrade that only waits to be finished blocks a rotation, but not the replacement of a manager", async () => {
  const { cluster } = await started("upgrade");
  const { maintenance } = theCluster(cluster.view);
  cluster.patch({ maintenance: maintenance && { ...maintenance, state: Maintenance_State.UPGRADED } });
  await assert.rejects(STARTS["ca-rotation"].request(cluster, SIDES.one, false), /system upgrade --finish/);
  await cluster.loseManager();
  assert.equal(theCluster(cluster.view).managers?.replacement?.oldNodeId, "m3");
});

test("a failover to a node that was removed can never end, so it blocks nothing", async () => {
  const { cluster } = await started("failover");
  assert.equal(copyChangeOf(cluster.view, "one")?.kind, "failover");
  cluster.removeNode(SIDES.one.replica);
  await cluster.lead();
  for (const kind of ["move", "restore", "conversion", "growth", "backup", "failover"] as const)
    assert.equal(volumeBlocker(cluster.view, { kind, volume: "one", isAutomatic: true }), undefined, kind);
  await STARTS.upgrade.request(cluster, SIDES.one, false);
});

test("a rollback that a user requests succeeds, and the update that it reverts is cancelled", async () => {
  const { cluster, ref: update } = await started("update");
  const { id, meta } = cluster.service("web-one");
  await cluster.control.updateService(UpdateServiceRequest.create({ id, version: meta.version, rollbackTo: 0 }), LOCAL);
  const { id: rollback, summary } = await cluster.control.getOperation({ ref: "update-" }, LOCAL);
  assert.equal((await ended(cluster, rollback)).state, State.SUCCEEDED);
  assert.equal(summary, "service web-one is being rolled back");
  assert.equal((await ended(cluster, update)).state, State.CANCELLED);
});

test("a backup keeps its outcome while the next one runs", async () => {
  const { cluster, ref } = await started("backup");
  await ended(cluster, ref);
  await STARTS.backup.request(cluster, SIDES.one, false);
  assert.equal((await cluster.control.getOperation({ ref }, LOCAL)).state, State.SUCCEEDED);
  const { id: second } = await cluster.control.getOperation({ ref: "backup-" }, LOCAL);
  cluster.broken.set("a", "the disk is broken");
  await ended(cluster, second);
  await STARTS.backup.request(cluster, SIDES.one, false);
  assert.equal((await cluster.control.getOperation({ ref: second }, LOCAL)).state, State.FAILED);
  await assert.rejects(cluster.control.getOperation({ ref }, LOCAL), { code: "NotFound" });
});

test("a move of several volumes names them only as subjects, which are filtered for each reader", async () => {
  const cluster = await OperationsCluster.start();
  cluster.start("pair", [local("first"), { ...local("second"), target: "/second" }], { constraints: [] });
  cluster.settle();
  const nodeRef = cluster.view.volumes.byName("first")[0]?.nodeId === "d" ? "h" : "d";
  await cluster.control.moveVolume({ name: "first", nodeRef, fromRef: "", dryRun: false }, LOCAL);
  const { subjects, summary } = await cluster.control.getOperation({ ref: "move-" }, LOCAL);
  assert.deepEqual(
    subjects.map(({ name }) => name),
    ["first", "second", `host-${nodeRef}`],
  );
  assert.doesNotMatch(summary, /first|second/);
});
