// A deploy that fails must not take an earlier, unfinished update with it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SteerUpdateRequest_Action, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { NodeSpec_Availability, UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { isPaused } from "../../../../../proto/model/service/update-plan.ts";
import { isServing } from "../../../../../proto/model/task/state.ts";
import { hasKeptVolumes } from "../../../../../proto/model/volume/anonymous.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { specOf } from "../../../../support/clusters/volume-cluster.ts";

function withImage(spec: NormalizedServiceSpec, image: string): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, image } } };
}

function stackOf(image: string, update: Partial<NormalizedServiceSpec["update"]> = {}): StackSpec {
  const plain = withImage(specOf("shop_web", [], { replicas: 2 }), image);
  const spec = { ...plain, update: { ...plain.update, ...update } };
  return { ...StackSpec.create({ name: "shop" }), services: [{ ...StackService.create(), spec }] };
}

/** Runs web:1, on nodes that take no new tasks. */
async function blocked() {
  const cluster = new StackCluster();
  const { control, fake } = cluster;
  const web = () => cluster.service("shop_web");
  const setNodes = (availability: NodeSpec_Availability): void => {
    for (const { id } of fake.view.nodes.all()) fake.setAvailability(id, availability);
  };
  const pass = (seconds: number): void => {
    const endMs = fake.nowMs + seconds * 1000;
    cluster.until(() => fake.nowMs >= endMs);
  };
  const update = (request: Partial<UpdateServiceRequest>) =>
    control.updateService(
      { ...UpdateServiceRequest.create(), id: web().id, version: web().meta.version, ...request },
      LOCAL,
    );
  await cluster.deploy(stackOf("web:1"));
  pass(30);
  setNodes(NodeSpec_Availability.PAUSE);
  return {
    cluster,
    web,
    pass,
    update,
    setImage: (image: string) => update({ spec: withImage(web().spec, image) }),
    steer: (action: SteerUpdateRequest_Action) => control.steerUpdate({ ref: "shop_web", action }, LOCAL),
    images: () => fake.running(web().id).map(({ spec }) => spec.container.image),
    activate: () => setNodes(NodeSpec_Availability.ACTIVE),
  };
}

test("an update that was waiting for a node goes on after a failed deploy", async () => {
  const { activate, cluster, images, pass, setImage, web } = await blocked();
  await setImage("web:2");
  const { spec } = web();
  for (const image of ["web:3", "web:4"]) {
    await cluster.send(stackOf(image));
    assert.equal(cluster.finish().state, DeploymentState.ROLLED_BACK);
    assert.deepEqual(web().spec, spec);
    assert.equal(web().previousSpec?.task.container.image, "web:1");
  }
  activate();
  pass(120);
  assert.deepEqual(images(), ["web:2", "web:2"]);
});

test("a paused update is still paused after a failed deploy, whose tasks return to the working version", async () => {
  const { activate, cluster, images, pass, setImage, steer } = await blocked();
  await setImage("web:2");
  pass(1);
  await steer(SteerUpdateRequest_Action.PAUSE);
  activate();
  await cluster.send(stackOf("crash:3"));
  assert.equal(cluster.finish().state, DeploymentState.ROLLED_BACK);
  pass(120);
  assert.deepEqual(images(), ["web:1", "web:1"]);
  await steer(SteerUpdateRequest_Action.RESUME);
  pass(120);
  assert.deepEqual(images(), ["web:2", "web:2"]);
});

test("undoing a change that was made during a deploy lets the deploy finish", async () => {
  const { activate, cluster, images, pass, setImage, update } = await blocked();
  await cluster.send(stackOf("web:2"));
  pass(5);
  await setImage("web:3");
  pass(5);
  await update({ undo: {} });
  pass(5);
  activate();
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  assert.deepEqual(images(), ["web:2", "web:2"]);
});

test("the version that an undo brings back does not count as working before it has run", async () => {
  const { activate, cluster, images, pass, setImage, update, web } = await blocked();
  await setImage("crash:2");
  await setImage("web:3");
  await update({ undo: { previousSpec: web().workingSpec } });
  await cluster.send(stackOf("sick:4"));
  activate();
  cluster.until(() => cluster.deployment.state === DeploymentState.ROLLED_BACK);
  assert.deepEqual(images(), ["web:1", "web:1"]);
  pass(120);
  assert.ok(isPaused(web().updateStatus));
});

test("undoing a change while a deploy monitors its new tasks does not roll the deploy back", async () => {
  const { activate, cluster, images, setImage, update } = await blocked();
  activate();
  const stack = stackOf("web:2");
  const slow = { ...StackService.create(), spec: withImage(specOf("shop_db", []), "stuck:1") };
  await cluster.send({ ...stack, services: [...stack.services, slow] });
  const { nowMs } = cluster.fake;
  cluster.until(() => cluster.fake.nowMs > nowMs + 60_000);
  await setImage("web:3");
  await update({ undo: {} });
  cluster.until(() => cluster.fake.nowMs > nowMs + 120_000);
  assert.equal(cluster.deployment.reason, "");
  assert.deepEqual(images(), ["web:2", "web:2"]);
});

test("after failed deploys, a service's rollback has the target that it had before them", async () => {
  const { activate, cluster, images, pass, update, web } = await blocked();
  activate();
  await cluster.deploy(stackOf("web:2"));
  for (const image of ["crash:3", "sick:4"]) {
    await cluster.send(stackOf(image));
    assert.equal(cluster.finish().state, DeploymentState.ROLLED_BACK);
    pass(60);
    assert.equal(web().previousSpec?.task.container.image, "web:1");
  }
  await update({ rollbackTo: 0 });
  pass(120);
  assert.deepEqual(images(), ["web:1", "web:1"]);
});

test("a deploy that fails right after another never falls back on the version before the working one", async () => {
  const { activate, cluster, images, pass } = await blocked();
  activate();
  const update = { failureAction: UpdateConfig_FailureAction.ROLLBACK };
  await cluster.deploy(stackOf("web:2", update));
  for (const image of ["sick:3", "sick:4"]) {
    await cluster.send(stackOf(image, update));
    assert.equal(cluster.finish().state, DeploymentState.ROLLED_BACK);
    assert.deepEqual(images(), ["web:2", "web:2"]);
  }
  pass(120);
  assert.deepEqual(images(), ["web:2", "web:2"]);
});

function single(image: string, name = "shop_web"): StackSpec["services"][number] {
  return { ...StackService.create(), spec: withImage(specOf(name, []), image) };
}

for (const withVolume of ["web:1", "web:3"])
  test(`a service's rollback keeps its target through a failed deploy if ${withVolume} adds a volume`, async () => {
    const cluster = new StackCluster();
    const web = () => cluster.service("shop_web");
    for (const image of ["web:1", "web:2", "web:3"]) {
      const slow = image === "web:3" ? [single("stuck:1", "shop_db")] : [];
      await cluster.send({ ...stackOf(image), services: [single(image), ...slow] });
      cluster.until(() =>
        cluster.fake.view.tasks.all().some((task) => isServing(task) && task.spec.container.image === image),
      );
      if (image === withVolume) reportAnonymousVolumes(cluster.fake, "/data");
      cluster.finish();
    }
    assert.ok(hasKeptVolumes(web().spec));
    assert.deepEqual([web().spec.task.container.image, web().previousSpec?.task.container.image], ["web:2", "web:1"]);
  });

test("an undo gives back the anonymous volume that the failed change discarded", async () => {
  const { cluster, pass, update, web, activate } = await blocked();
  activate();
  await cluster.deploy({ ...stackOf("web:1"), services: [single("web:1")] });
  reportAnonymousVolumes(cluster.fake, "/data");
  const { spec } = web();
  assert.ok(hasKeptVolumes(spec));
  await update({ spec: { ...withImage(spec, "stuck:2"), anonymousVolumes: "discard" } });
  pass(5);
  await update({ undo: {} });
  assert.deepEqual(web().spec.task.container.mounts, spec.task.container.mounts);
});
