// Tests a canary that a user starts while its stack is being rolled back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UpdateStatus_State } from "../../../../proto/gen/objects.ts";
import { DeploymentStep_State, StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { StackCluster } from "../../../support/stack-cluster.ts";
import { specOf } from "../../../support/volume-cluster.ts";

function withImage(spec: NormalizedServiceSpec, image: string): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, image } } };
}

function stackOf(image: string): StackSpec {
  const spec = withImage(specOf("shop_web", [], { replicas: 2 }), image);
  return { ...StackSpec.create({ name: "shop" }), services: [{ ...StackService.create(), spec }] };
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
