// Tests that an automatic rollback returns to the last version that ran, if possible, and that a canary also limits
// added tasks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SteerUpdateRequest_Action } from "../../../../../proto/gen/control.ts";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  NetworkAttachmentConfig,
  PortConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { replicasOf } from "../../../../../proto/model/service/mode.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { imageNeeds } from "../../../../../manager/persistence/store/image-needs.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import {
  type Change,
  UpdateCluster,
  globally,
  image,
  placed,
  replicas,
  updating,
  withTask,
} from "../../../../support/clusters/update-cluster.ts";

const { PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_State;
const rollsBack = updating({
  failureAction: UpdateConfig_FailureAction.ROLLBACK,
  order: UpdateConfig_Order.START_FIRST,
});
const on = (target: string) => withTask({ networks: [NetworkAttachmentConfig.create({ target })] });
const publishing =
  (publishedPort: number): Change =>
  (spec) => ({
    ...spec,
    endpoint: { ...spec.endpoint, ports: [PortConfig.create({ targetPort: 80, publishedPort })] },
  });

async function running(...changes: Change[]) {
  const cluster = new UpdateCluster();
  for (const name of ["old", "new"]) cluster.fake.createNetwork(name);
  await cluster.create(...changes);
  return cluster;
}

const AFTER_THE_FIRST_BAD_UPDATE = {
  "at once": () => Promise.resolve(),
  "after a while": (cluster: UpdateCluster) => {
    cluster.pass(20);
    return Promise.resolve();
  },
  "after more changes than there are revisions": async (cluster: UpdateCluster) => {
    for (let number = 2; number < 15; number += 1) await cluster.update([image(`stuck:${number}`)]);
  },
  "after a manual rollback to a version that never ran": async (cluster: UpdateCluster) => {
    await cluster.update([(spec) => ({ ...spec, rollback: { ...spec.rollback, order: spec.update.order } })]);
    await cluster.update([image("stuck:2")]);
    await cluster.client.updateService(
      { id: cluster.web.id, version: cluster.web.meta.version, spec: undefined, rollbackTo: 0 },
      LOCAL,
    );
    assert.equal(cluster.web.spec.task.container.image, "stuck:1", "a manual rollback goes to the previous spec");
    cluster.pass(5);
  },
  "after it completed without a task that ran": async (cluster: UpdateCluster) => {
    await cluster.update([updating({ failureAction: UpdateConfig_FailureAction.CONTINUE, progressDeadlineMs: 5_000 })]);
    cluster.pass(30);
    await cluster.update([rollsBack]);
  },
};

for (const [when, between] of Object.entries(AFTER_THE_FIRST_BAD_UPDATE))
  test(`a second bad update ${when} rolls back to the version that ran, whose tasks stay`, async () => {
    const cluster = await running(rollsBack);
    const before = cluster.ids();
    await cluster.update([image("stuck:1")]);
    await between(cluster);
    await cluster.update([image("sick:1")]);
    assert.ok([...imageNeeds(cluster.fake.view)].some(({ container }) => container.image === "good:1"));
    cluster.pass(30);
    assert.equal(cluster.web.updateStatus?.state, ROLLBACK_COMPLETED);
    assert.equal(cluster.web.spec.task.container.image, "good:1");
    assert.deepEqual(cluster.ids(), before);
  });

test("a manual rollback that completes without a running task does not become the version that ran", async () => {
  const rollback = { failureAction: UpdateConfig_FailureAction.CONTINUE, progressDeadlineMs: 5_000 };
  const cluster = await running(rollsBack, (spec) => ({ ...spec, rollback: { ...spec.update, ...rollback } }));
  await cluster.update([image("stuck:1")]);
  await cluster.update([image("good:2")]);
  cluster.pass(15);
  const { id, meta } = cluster.web;
  await cluster.client.updateService({ id, version: meta.version, spec: undefined, rollbackTo: 0 }, LOCAL);
  cluster.pass(30);
  assert.equal(cluster.web.updateStatus?.state, ROLLBACK_COMPLETED);
  await cluster.update([image("sick:1")]);
  cluster.pass(5);
  assert.equal(cluster.web.spec.task.container.image, "good:2");
});

test("scaling between two bad updates is not undone by the rollback", async () => {
  const cluster = await running(rollsBack);
  await cluster.update([image("stuck:1")]);
  await cluster.update([image("stuck:2")]);
  cluster.pass(1);
  await cluster.update([replicas(5)]);
  await cluster.update([image("sick:1")]);
  cluster.pass(60);
  assert.equal(replicasOf(cluster.web.spec), 5);
  assert.equal(cluster.images(), Array(5).fill("good:1").join(" "));
});

test("a version that ran everywhere after its update paused is the one to return to", async () => {
  const cluster = await running(replicas(1));
  await cluster.update([image("good:2")]);
  cluster.pass(2);
  for (const task of cluster.fake.running(cluster.web.id)) cluster.fake.report(task, TaskState.FAILED);
  cluster.pass(60);
  assert.equal(cluster.web.updateStatus?.state, PAUSED);
  await cluster.update([rollsBack, image("sick:1")]);
  cluster.pass(30);
  assert.equal(cluster.web.spec.task.container.image, "good:2");
});

test("an update that succeeds after a bad one becomes the version to return to", async () => {
  const cluster = await running(rollsBack);
  await cluster.update([image("stuck:1")]);
  await cluster.update([image("good:2")]);
  cluster.pass(30);
  assert.equal(cluster.web.workingSpec, undefined);
  await cluster.update([image("sick:1")]);
  cluster.pass(30);
  assert.equal(cluster.web.spec.task.container.image, "good:2");
});

test("a network is kept while the update may roll back to it, and no longer", async () => {
  const cluster = await running(replicas(1), on("old"), rollsBack, updating({ monitorMs: 30_000 }));
  await cluster.update([on("new")]);
  cluster.pass(5);
  await assert.rejects(
    cluster.client.removeNetwork({ ref: "old" }, LOCAL),
    /network old is in use by service web \(until its update is complete\)/,
  );
  assert.deepEqual((await cluster.client.pruneNetworks({ filters: [] }, LOCAL)).removed, []);
  cluster.pass(30);
  await cluster.client.removeNetwork({ ref: "old" }, LOCAL);
});

test("an update pauses and says why when another service has taken the earlier port", async () => {
  const cluster = await running(replicas(1), publishing(8080), rollsBack, updating({ monitorMs: 30_000 }));
  await cluster.update([publishing(8081), image("good:2")]);
  cluster.pass(5);
  await cluster.client.createService({ spec: publishing(8080)({ ...cluster.web.spec, name: "other" }) }, LOCAL);
  for (const task of cluster.fake.running(cluster.web.id)) cluster.fake.report(task, TaskState.FAILED);
  cluster.pass(20);
  assert.equal(cluster.web.updateStatus?.state, PAUSED);
  assert.match(
    cluster.web.updateStatus.message,
    /; it cannot be rolled back: .*port '8080' is already in use by service 'other'/,
  );
  assert.equal(cluster.images(), "good:2");
});

test("replicas added behind a canary get the earlier version, even from zero, and the new one after promotion", async () => {
  const cluster = await running();
  await cluster.update([image("good:2")], { canary: 1 });
  await cluster.update([replicas(4)]);
  cluster.pass(10);
  assert.equal(cluster.images(), "good:1 good:1 good:1 good:2");
  await cluster.update([replicas(0)]);
  cluster.pass(1);
  await cluster.update([replicas(2)]);
  cluster.pass(1);
  assert.equal(cluster.images(), "good:1 good:1");
  await cluster.client.steerUpdate({ ref: "web", action: SteerUpdateRequest_Action.PROMOTE }, LOCAL);
  cluster.pass(10);
  assert.equal(cluster.images(), "good:2 good:2");
});

test("a task added behind a canary is placed by the earlier version's constraints", async () => {
  const cluster = await running(placed({ constraints: ["node.id==n1"] }));
  await cluster.update([image("good:2"), placed({ constraints: ["node.id==n2"] })], { canary: 1 });
  cluster.pass(10);
  await cluster.update([replicas(4)]);
  cluster.pass(10);
  assert.deepEqual(
    cluster.fake
      .running(cluster.web.id)
      .map(({ nodeId }) => nodeId)
      .sort(),
    ["n1", "n1", "n1", "n2"],
  );
});

test("a node that joins behind the canary of a global service gets the earlier version", async () => {
  const cluster = await running(globally);
  await cluster.update([image("good:2")], { canary: 1 });
  cluster.pass(10);
  cluster.fake.addNode("n4");
  cluster.pass(1);
  assert.equal(cluster.images(), "good:1 good:1 good:1 good:2");
});

test("replicas added to an update that failed and paused get the version that runs", async () => {
  const cluster = await running();
  await cluster.update([image("missing:1")]);
  cluster.pass(5);
  await cluster.update([replicas(4)]);
  cluster.pass(5);
  assert.equal(cluster.images(), "good:1 good:1 good:1 good:1");
});

test("a version that was set at zero replicas and has run since is the one to return to", async () => {
  const cluster = await running(replicas(0), rollsBack);
  await cluster.update([image("good:2")]);
  await cluster.update([replicas(3)]);
  cluster.pass(60);
  cluster.fake.report(cluster.fake.running(cluster.web.id)[0] ?? assert.fail(), TaskState.FAILED);
  cluster.pass(6);
  await cluster.update([image("sick:1")]);
  cluster.pass(60);
  assert.equal(cluster.images(), "good:2 good:2 good:2");
});

test("a version whose update completed because the service was scaled to zero has not run", async () => {
  const cluster = await running(rollsBack);
  for (const change of [image("stuck:2"), replicas(0), replicas(3), image("sick:1")]) {
    await cluster.update([change]);
    cluster.pass(10);
  }
  cluster.pass(30);
  assert.equal(cluster.images(), "good:1 good:1 good:1");
});

test("a second canary replaces the first instead of joining it", async () => {
  const cluster = await running();
  await cluster.update([image("good:2")], { canary: 1 });
  cluster.pass(10);
  cluster.fake.report(cluster.fake.running(cluster.web.id)[2] ?? assert.fail(), TaskState.FAILED);
  cluster.pass(1);
  await cluster.update([image("good:3")], { canary: 1 });
  cluster.pass(20);
  assert.equal(cluster.images(), "good:1 good:1 good:3");
});

test("a canary replaces the latest of several earlier ones", async () => {
  const cluster = await running();
  await cluster.update([image("good:2")], { canary: 2 });
  cluster.pass(20);
  // The first slot begins to go back, so the next canary takes the second.
  await cluster.update([image("good:1")]);
  cluster.fake.run();
  await cluster.update([image("good:3")], { canary: 1 });
  cluster.pass(20);
  const first = cluster.fake.running(cluster.web.id).find(({ slot }) => slot === 1);
  cluster.fake.report(first ?? assert.fail(), TaskState.FAILED);
  cluster.pass(20);
  assert.equal(cluster.images(), "good:1 good:2 good:3");
  await cluster.update([image("good:4")], { canary: 1 });
  cluster.pass(20);
  assert.equal(cluster.images(), "good:1 good:2 good:4");
});

test("a canary is rejected when the version for the other tasks has lost its network", async () => {
  const cluster = await running(on("old"));
  for (const change of [replicas(0), on("new")]) {
    await cluster.update([change]);
    cluster.pass(15);
  }
  await cluster.client.removeNetwork({ ref: "old" }, LOCAL);
  await assert.rejects(
    cluster.update([image("good:2")], { canary: 1 }),
    /cannot have a canary.*: update without --canary/,
  );
});
