// Tests that an operation shows who started it and when, and that this is not stored beside older managers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { restrictReads } from "../../../../manager/control/view/control.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import { UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import type { Operation } from "../../../../proto/gen/operations.ts";
import { type NodeSpec, NodeSpec_Availability as Availability } from "../../../../proto/gen/specs.ts";
import { User, UserRole } from "../../../../proto/gen/users.ts";
import { OPERATION_KINDS, type OperationKind } from "../../../../proto/model/operation.ts";
import { normalizeUser } from "../../../../proto/model/users/user.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { OperationsCluster, SIDES } from "./operations-cluster.ts";
import { STARTS } from "./starts.ts";

const ROOT = "root on host-m1";
const VIEWER = normalizeUser(User.fromPartial({ spec: { name: "eve", role: UserRole.VIEWER } }));

/** The first two begin before the cluster has an API, the CLI keeps the third's record, and the leader starts the last. */
const WITHOUT_USER: readonly OperationKind[] = ["cluster-restore", "recovery", "migration", "replacement"];
/** Their authors are in revisions and deployments, which every format level has. */
const ALWAYS_AUTHORED: readonly OperationKind[] = ["deploy", "update", "growth", "conversion"];
/** Only the newest format level has their start. */
const NEWLY_TIMED: readonly OperationKind[] = ["drain", "role-change", "ca-rotation"];

async function start(cluster: OperationsCluster, kind: OperationKind): Promise<Operation> {
  await STARTS[kind].request(cluster, SIDES.one, false);
  await cluster.lead();
  return cluster.control.getOperation({ ref: `${kind}-` }, LOCAL);
}

async function changeSpare({ control, view }: OperationsCluster, change: Partial<NodeSpec>): Promise<void> {
  const { id, meta, spec } = view.nodes.get(SIDES.one.spare) ?? assert.fail();
  await control.updateNode({ id, version: meta.version, spec: { ...spec, ...change } }, LOCAL);
}

for (const kind of OPERATION_KINDS.filter((each) => !WITHOUT_USER.includes(each))) {
  const plain = kind === "conversion" ? [SIDES.one] : [];

  test(`${kind}: it shows its user and start, also to a viewer and under the next leader`, async () => {
    const cluster = await OperationsCluster.start(plain);
    const { author, id: ref, startedAtMs } = await start(cluster, kind);
    assert.equal(author, ROOT);
    // The start of an activation is its epoch, which counts seconds and exceeds the earlier ones.
    assert.ok(Math.abs(startedAtMs - cluster.nowMs) <= 5_000, `${startedAtMs} is about ${cluster.nowMs}`);
    cluster.loseLeader(10_000, "restarted");
    await cluster.lead();
    const seen = await restrictReads(cluster.control, cluster.deps, VIEWER).getOperation({ ref }, LOCAL);
    assert.deepEqual([seen.author, seen.startedAtMs], [author, startedAtMs]);
  });

  // A conversion itself needs the newest level.
  if (kind === "conversion") continue;
  test(`${kind}: at format level 4, it starts and stores no new field`, async () => {
    const cluster = await OperationsCluster.start(plain, { level: 4 });
    const { author, startedAtMs } = await start(cluster, kind);
    assert.equal(author, ALWAYS_AUTHORED.includes(kind) ? ROOT : "");
    assert.equal(startedAtMs === 0, NEWLY_TIMED.includes(kind));
    assert.equal(theCluster(cluster.view).needsLevel, 4);
  });
}

test("the leader is the author of a replacement and of its role change", async () => {
  const cluster = await OperationsCluster.start();
  assert.equal((await start(cluster, "replacement")).author, "the leader");
  assert.equal((await cluster.control.getOperation({ ref: "role-change-" }, LOCAL)).author, "the leader");
});

test("a growth keeps its author when another user changes the service", async () => {
  const cluster = await OperationsCluster.start();
  const { id: ref } = await start(cluster, "growth");
  const { id, meta, spec } = cluster.service("db-one");
  const request = UpdateServiceRequest.create({ id, version: meta.version, spec: { ...spec, labels: { a: "b" } } });
  await cluster.control.updateService(request, { ...LOCAL, caller: { kind: "local", user: "bob" } });
  assert.equal((await cluster.control.getOperation({ ref }, LOCAL)).author, ROOT);
});

for (const name of ["ACTIVE", "PAUSE"] as const)
  test(`cancelling a drain restores the availability ${name}, also after the drain was repeated`, async () => {
    const cluster = await OperationsCluster.start();
    await changeSpare(cluster, { availability: Availability[name] });
    const { id: ref, startedAtMs } = await start(cluster, "drain");
    cluster.nowMs += 1_000;
    assert.equal((await start(cluster, "drain")).startedAtMs, startedAtMs);
    await cluster.control.cancelOperation({ ref }, LOCAL);
    assert.equal(cluster.view.nodes.get(SIDES.one.spare)?.spec.availability, Availability[name]);
  });
