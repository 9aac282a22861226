// Tests how long deployments, updates and drains wait for a task that does not open its routed port.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ContainerStatus } from "../../../../../proto/gen/objects.ts";
import { RouteConfig } from "../../../../../proto/gen/route-specs.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { closedPortsText } from "../../../../../proto/model/routes/closed-ports.ts";
import { hasEnded } from "../../../../../proto/model/service/stack.ts";
import { isPaused } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { specOf } from "../../../../support/clusters/volume-cluster.ts";

const ELSEWHERE = "stuck:elsewhere";
const SILENT = "stuck:silent";

function routed(image: string, port = 3000, name = "web"): NormalizedServiceSpec {
  const spec = specOf(`shop_${name}`, []);
  const routes = { routes: [RouteConfig.create({ hosts: [`${name}.test`], port })] };
  return { ...spec, routes, task: { ...spec.task, container: { ...spec.task.container, image } } };
}

function stackOf(...specs: readonly NormalizedServiceSpec[]): StackSpec {
  return { ...StackSpec.create({ name: "shop" }), services: specs.map((spec) => ({ ...StackService.create(), spec })) };
}

/** Meanwhile, stuck tasks report their ports as closed. */
function minutesUntil(cluster: StackCluster, isReached: () => boolean): number {
  const { fake } = cluster;
  const startedMs = fake.nowMs;
  cluster.until(() => {
    for (const task of fake.view.tasks.all()) {
      const { image } = task.spec.container;
      if (task.status.state !== TaskState.STARTING || task.status.error !== "" || !image.startsWith("stuck")) continue;
      const ports = task.routeTargets?.targets.map(({ port }) => port) ?? [];
      const closedPorts = { ports, listeners: image === SILENT ? [] : [{ address: "::", port: 80 }] };
      const report = {
        container: ContainerStatus.create(),
        closedPorts,
        why: because("closed-ports"),
        error: closedPortsText(closedPorts),
      };
      fake.commit((tx) => tx.tasks.update({ ...task, status: { ...task.status, ...report } }));
    }
    return isReached();
  });
  return Math.floor((fake.nowMs - startedMs) / 60_000);
}

test("a deployment with a wrong port fails in a minute, unless another service is still starting", async () => {
  for (const [other, minutes] of [
    ["db:1", 1],
    [ELSEWHERE, 1],
    [SILENT, 3],
  ] as const) {
    const cluster = new StackCluster();
    await cluster.send(stackOf(routed(ELSEWHERE), routed(other, 3000, "db")), { timeoutMs: 180_000 });
    assert.equal(
      minutesUntil(cluster, () => hasEnded(cluster.deployment)),
      minutes,
      other,
    );
    assert.match(JSON.stringify(cluster.deployment), /port 3000 refuses/);
  }
});

test("an update keeps its deadline, unless the port is new and the task listens elsewhere", async () => {
  for (const [image, port, minutes] of [
    [ELSEWHERE, 4000, 1],
    [ELSEWHERE, 3000, 10],
    [SILENT, 4000, 10],
  ] as const) {
    const cluster = new StackCluster();
    await cluster.deploy(stackOf(routed("web:1")));
    cluster.fake.updateService(cluster.service("shop_web").id, () => routed(image, port));
    const status = () => cluster.service("shop_web").updateStatus;
    assert.equal(
      minutesUntil(cluster, () => isPaused(status())),
      minutes,
      `${image} ${port}`,
    );
    assert.match(status()?.message ?? "", /refuses connections/);
  }
});

test("a drain moves a task that never listens, but only after its deadline", () => {
  for (const [image, minutes] of [
    [ELSEWHERE, 1],
    [SILENT, 10],
  ] as const) {
    const cluster = new StackCluster();
    const { fake } = cluster;
    fake.createService("s1", routed(image));
    const starting = () => fake.wanted("s1").find(({ status }) => status.state === TaskState.STARTING)?.nodeId;
    cluster.until(() => starting() !== undefined);
    const first = starting() ?? "";
    fake.changeNode(first, (node) => ({ ...node, spec: { ...node.spec, availability: NodeSpec_Availability.DRAIN } }));
    assert.equal(
      minutesUntil(cluster, () => (starting() ?? first) !== first),
      minutes,
    );
  }
});
