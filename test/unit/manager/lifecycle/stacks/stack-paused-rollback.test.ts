// Tests the rollback of a stack in which a service's update pauses.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { DeploymentStep_State, StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { specOf } from "../../../../support/clusters/volume-cluster.ts";

function withImage(spec: NormalizedServiceSpec, image: string): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, image } } };
}

function stackOf(image: string): StackSpec {
  const spec = withImage(specOf("shop_web", [], { replicas: 2 }), image);
  const rollback = { ...spec.rollback, progressDeadlineMs: 10_000 };
  return {
    ...StackSpec.create({ name: "shop" }),
    services: [{ ...StackService.create(), spec: { ...spec, rollback } }],
  };
}

test("a rollback ends at once, instead of resuming a canary that awaits promotion again and again", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const step = () => fake.view.deploymentSteps.byDeployment(cluster.deployment.id)[0];
  await cluster.deploy(stackOf("web:1"));
  await cluster.send(stackOf("sick:2"));
  cluster.until(() => step()?.state === DeploymentStep_State.UNDOING);
  fake.updateService(cluster.service("shop_web").id, (spec) => withImage(spec, "web:3"), 1);
  const { deadlineAtMs } = cluster.finish();
  assert.ok(fake.nowMs < deadlineAtMs);
  assert.equal(step()?.state, DeploymentStep_State.FAILED);
  assert.match(step()?.message ?? "", /service promote shop_web/);
  assert.equal(cluster.service("shop_web").updateStatus?.state, UpdateStatus_State.PAUSED);
});

test("a rollback that paused for lack of a node continues once its standby is prepared", async () => {
  const cluster = new StackCluster();
  const { control, fake } = cluster;
  const images = () => fake.running(cluster.service("shop_web").id).map(({ spec }) => spec.container.image);
  const setNodes = (availability: NodeSpec_Availability): void => {
    for (const { id } of fake.view.nodes.all())
      fake.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, availability } }));
  };
  await cluster.deploy(stackOf("web:1"));
  await cluster.send(stackOf("web:2"));
  cluster.until(() => images().join() === "web:2,web:2");
  setNodes(NodeSpec_Availability.PAUSE);
  await control.cancelDeployment({ stack: "shop", requestId: "" }, LOCAL);
  cluster.until(() => cluster.service("shop_web").updateStatus?.state === UpdateStatus_State.ROLLBACK_PAUSED);
  setNodes(NodeSpec_Availability.ACTIVE);
  cluster.finish();
  assert.deepEqual(images(), ["web:1", "web:1"]);
});

test("a rollback ends once a user's own update has paused, and does not claim to have restored the service", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const step = () => fake.view.deploymentSteps.byDeployment(cluster.deployment.id)[0];
  await cluster.deploy(stackOf("web:1"));
  await cluster.send(stackOf("sick:2"));
  cluster.until(() => step()?.state === DeploymentStep_State.UNDOING);
  fake.updateService(cluster.service("shop_web").id, (spec) => withImage(spec, "sick:3"));
  const { deadlineAtMs } = cluster.finish();
  assert.ok(fake.nowMs < deadlineAtMs);
  assert.equal(step()?.state, DeploymentStep_State.FAILED);
  assert.match(step()?.message ?? "", /^it was updated during the rollback: update paused/);
});
