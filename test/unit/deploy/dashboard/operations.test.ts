// Tests the overview's operations and their cancellation against the real control API of a fake cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DaemonClient } from "../../../../deploy/client/client.ts";
import type { ActionItem } from "../../../../deploy/dashboard/api/actions.ts";
import { serveAction } from "../../../../deploy/dashboard/server/actions/serve.ts";
import type { ViewContext } from "../../../../deploy/dashboard/server/handlers.ts";
import { OPERATION_VIEWS } from "../../../../deploy/dashboard/server/views/operations.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";
import { shop } from "../docker/compose/support/project.ts";

const { signal } = new AbortController();

async function deploying(): Promise<StackCluster> {
  const cluster = new StackCluster();
  await cluster.send(shop("services: {web: {image: stuck}}").spec);
  while (cluster.fake.run());
  return cluster;
}

async function load({ client, fake }: StackCluster, isPast = false) {
  const snapshot = { nodes: new Map(fake.view.nodes.all().map((node) => [node.id, node])) };
  return OPERATION_VIEWS.operations.load({ control: client, isPast, signal, snapshot } as unknown as ViewContext, {});
}

function serve(cluster: StackCluster, id: string, token = ""): Promise<ActionItem[]> {
  const watchDeployment: typeof cluster.client.watchDeployment = (...call) => {
    cluster.finish();
    return cluster.client.watchDeployment(...call);
  };
  const client = { control: () => Promise.resolve({ ...cluster.client, watchDeployment }) } as DaemonClient;
  const action = JSON.stringify({ kind: "cancel-operation", id });
  return Array.fromAsync(serveAction({ client, env: undefined, signal }, { action, token }));
}

test("each operation links to its subjects and names the stack that may cancel it, and the past has none", async () => {
  const cluster = await deploying();
  const { nodeId } = cluster.fake.view.tasks.all()[0] ?? assert.fail("the deploy has no task");
  const name = nodeName(cluster.fake.view.nodes.get(nodeId) ?? assert.fail("the task has no node"));
  cluster.fake.changeNode(nodeId, (node) => ({
    ...node,
    spec: { ...node.spec, availability: NodeSpec_Availability.DRAIN },
  }));
  const { rows, total } = await load(cluster);
  assert.deepEqual(
    rows.map(({ canCancel, kind, stack, subjects, waiting }) => [kind, subjects, stack, waiting, canCancel]).sort(),
    [
      ["deploy", [{ text: "stack shop", to: "/stacks/shop" }], "shop", "service shop_web", true],
      ["drain", [{ text: `node ${name}`, to: `/nodes/${nodeId}` }], "", "1 task to leave the node", true],
    ],
  );
  assert.equal(total, 2);
  assert.deepEqual(await load(cluster, true), { rows: [], total: 0 });
});

test("a cancellation shows its command and effect, changes nothing until it is confirmed, and works once", async () => {
  const cluster = await deploying();
  const { id } = (await load(cluster)).rows[0] ?? assert.fail("no operation is listed");
  const [command, planned] = await serve(cluster, id);
  assert.deepEqual(command, { type: "command", command: `tsswarm operation cancel ${id}` });
  assert.equal(planned?.type, "plan");
  assert.match(planned.plan.note, /^Stack shop is being deployed by .*\. What it changed is rolled back/);
  assert.equal(cluster.deployment.state, DeploymentState.DEPLOYING);
  assert.deepEqual((await serve(cluster, id, planned.plan.token)).at(-1), { type: "result", result: { kind: "done" } });
  assert.deepEqual([cluster.deployment.state, (await load(cluster)).total], [DeploymentState.ROLLED_BACK, 0]);
  assert.match(JSON.stringify((await serve(cluster, id, planned.plan.token)).at(-1)), /"rejected".*was cancelled/);
});
