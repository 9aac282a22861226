// Tests that stacks with unusual settings that Docker accepts are deployed, updated and scheduled.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";
import { stepsOf } from "../../../../../manager/lifecycle/stacks/deployments.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NetworkSpec, NodeSpec_Availability, Resources } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { PORTS_MAX } from "../../../../../proto/model/network/port.ts";
import { withReplicas } from "../../../../../proto/model/service/mode.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

interface Web {
  readonly image?: string;
  readonly replicas?: number;
  readonly task?: object;
  readonly more?: object;
  readonly options?: Readonly<Record<string, string>>;
}

function stack({ image = "good:1", more, options = {}, replicas = 1, task }: Web): StackSpec {
  const body = {
    Name: "shop_web",
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: { ContainerSpec: { Image: image }, ...task },
    ...more,
  };
  return {
    ...StackSpec.create({ name: "shop" }),
    networks: [NetworkSpec.create({ name: "shop_default", options })],
    services: [{ ...StackService.create(), spec: readServiceSpec(Fields.of(body)) }],
  };
}

async function deploy(cluster: StackCluster, web: Web): Promise<void> {
  const { reason, state } = await cluster.deploy(stack(web), { timeoutMs: 120_000 });
  assert.equal(state, DeploymentState.COMPLETE, reason);
}

function running(cluster: StackCluster): ReturnType<StackCluster["fake"]["running"]> {
  return cluster.fake.running(cluster.service("shop_web").id);
}

test("a deploy cannot add replicas that the limit per node has no room for", async () => {
  const cluster = new StackCluster();
  const task = { Placement: { MaxReplicas: 1 } };
  const message = /service shop_web: only 3 of 5 replicas can run, .*max_replicas_per_node/;
  await assert.rejects(cluster.send(stack({ replicas: 5, task })), message);
  await deploy(cluster, { replicas: 3, task });
  await assert.rejects(cluster.send(stack({ replicas: 5, task })), message);
});

test("a service that already has such replicas can be updated, and the deploy does not wait for them", async () => {
  const cluster = new StackCluster();
  const web = { replicas: 5, task: { Placement: { MaxReplicas: 1 } } };
  await deploy(cluster, { ...web, image: "good:0", replicas: 3 });
  const service = cluster.service("shop_web");
  const spec = { ...service.spec, mode: withReplicas(service.spec.mode, 5) };
  await cluster.fake.store.update((tx) => tx.services.update({ ...service, spec }));
  for (const image of ["good:1", "good:2"]) {
    await deploy(cluster, { ...web, image });
    assert.deepEqual(
      running(cluster).map(({ spec }) => spec.container.image),
      [image, image, image],
    );
    const messages = stepsOf(cluster.fake.view, cluster.deployment.id).map(({ message }) => message);
    assert.match(messages.join(), /3\/3 running; WARNING: 2 more will start when there are more nodes/);
  }
  const { warnings } = await cluster.send(stack({ ...web, image: "good:2" }));
  assert.match(warnings.join(), /service shop_web: 2 more will start/);
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  const { state } = await cluster.deploy(stack({ ...web, image: "sick:3" }), { timeoutMs: 120_000 });
  assert.equal(state, DeploymentState.ROLLED_BACK);
});

test("a deploy that is rolled back does not start a service that had no replicas", async () => {
  const cluster = new StackCluster();
  await deploy(cluster, {});
  await deploy(cluster, { image: "good:2", replicas: 0 });
  const { spec } = cluster.service("shop_web");
  assert.equal((await cluster.deploy(stack({ image: "sick:3" }))).state, DeploymentState.ROLLED_BACK);
  assert.deepEqual([cluster.service("shop_web").spec, running(cluster)], [spec, []]);
});

test("an unchanged service that was failing gets another attempt before the deploy fails", async () => {
  const cluster = new StackCluster();
  const sick = stack({ image: "sick:1" });
  assert.equal((await cluster.deploy(sick, { noRollback: true })).state, DeploymentState.FAILED);
  assert.match((await cluster.deploy(sick)).reason, /shop_web is unchanged, and has 0\/1 running/);
  cluster.fake.fate = () => undefined;
  await deploy(cluster, { image: "sick:1" });
});

test("a deploy waits for replicas whose nodes are down or drained", async () => {
  const cluster = new StackCluster();
  cluster.fake.setState("n2", NodeStatus_State.DOWN);
  cluster.fake.setAvailability("n3", NodeSpec_Availability.DRAIN);
  const web = { replicas: 2, task: { Placement: { MaxReplicas: 1 } } };
  const { state } = await cluster.deploy(stack(web), { timeoutMs: 120_000 });
  assert.notEqual(state, DeploymentState.COMPLETE);
});

test("a service on the default bridge gets addresses only on its other networks", async () => {
  const cluster = new StackCluster();
  await deploy(cluster, { task: { Networks: [{ Target: "bridge" }] } });
  assert.deepEqual(running(cluster)[0]?.networks, []);
  await deploy(cluster, { task: { Networks: [{ Target: "bridge" }, { Target: "shop_default" }] } });
  assert.deepEqual(
    running(cluster)[0]?.networks.map(({ networkId }) => cluster.fake.view.networks.get(networkId)?.spec.name),
    ["shop_default"],
  );
});

test("adding driver options that have no effect restarts no task, and asks for no new network", async () => {
  const cluster = new StackCluster();
  await deploy(cluster, { task: { Networks: [{ Target: "shop_default" }] } });
  const before = cluster.running();
  const options = { color: "red" };
  const { warnings } = await cluster.send(
    stack({ options, task: { Networks: [{ Target: "shop_default", DriverOpts: options }] } }),
  );
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  assert.deepEqual(cluster.running(), before);
  assert.deepEqual(cluster.service("shop_web").spec.task.networks[0]?.driverOptions, options);
  assert.equal(warnings.length, 2, warnings.join("\n"));
  for (const warning of warnings) assert.match(warning, /ha(s|ve) no effect/);
});

test("a network's IPAM options are stored with a warning", async () => {
  const ipamOptions = { values: { pool: "a" } };
  const requested = { ...stack({}), networks: [NetworkSpec.create({ name: "shop_default", ipamOptions })] };
  const cluster = new StackCluster();
  await cluster.deploy(requested);
  const [network] = cluster.fake.view.networks.byName("shop_default");
  assert.ok(network);
  assert.deepEqual(network.spec.ipamOptions, ipamOptions);
  const { warnings } = await cluster.send(requested);
  assert.deepEqual(warnings, ["network shop_default: IPAM options have no effect: there are no IPAM drivers"]);
});

test("an unknown preference is skipped, and no node meets an unknown constraint", async () => {
  const cluster = new StackCluster();
  await deploy(cluster, {
    replicas: 3,
    task: { Placement: { Preferences: [{ Spread: { SpreadDescriptor: "zone" } }] } },
  });
  assert.equal(new Set(running(cluster).map(({ nodeId }) => nodeId)).size, 3);
  const misspelt = stack({ task: { Placement: { Constraints: ["node.rol!=manager"] } } });
  const { reason, state } = await new StackCluster().deploy(misspelt, { timeoutMs: 10_000 });
  assert.equal(state, DeploymentState.ROLLED_BACK);
  assert.match(reason, /scheduling constraints not satisfied on 3 nodes/);
});

test("a task gets the generic resource that it names, and no other task does", async () => {
  const cluster = new StackCluster();
  for (const [id, names] of Object.entries({ n1: ["a"], n2: ["b", "c"] })) {
    const resources = { ...Resources.create(), generic: [{ kind: "card", count: 0, names }] };
    cluster.fake.changeNode(id, (node) => ({ ...node, description: { ...node.description, resources } }));
  }
  const task = {
    Resources: { Reservations: { GenericResources: [{ NamedResourceSpec: { Kind: "card", Value: "c" } }] } },
  };
  await cluster.deploy(stack({ task, replicas: 2 }), { timeoutMs: 10_000, noRollback: true });
  assert.deepEqual(
    running(cluster).map(({ generic, nodeId }) => [nodeId, generic]),
    [["n2", [{ kind: "card", count: 0, names: ["c"] }]]],
  );
});

test("a service with the most ports is created, updated and rolled back", async () => {
  for (const isFixed of [true, false]) {
    const cluster = new StackCluster();
    const ports = Array.from({ length: PORTS_MAX }, (_, at) => ({
      Protocol: "udp",
      TargetPort: 10_000 + at,
      ...(isFixed && { PublishedPort: 10_000 + at, PublishMode: "host" }),
    }));
    const more = { EndpointSpec: { Ports: ports }, UpdateConfig: { Parallelism: 1, FailureAction: "rollback" } };
    await deploy(cluster, { more });
    await deploy(cluster, { more, image: "good:2" });
    const { state } = await cluster.deploy(stack({ more, image: "sick:3" }), { timeoutMs: 120_000 });
    assert.equal(state, DeploymentState.ROLLED_BACK);
    assert.equal(new Set(running(cluster)[0]?.ports.map(({ publishedPort }) => publishedPort)).size, PORTS_MAX);
    const named = { EndpointSpec: { Ports: ports.map((port) => ({ ...port, Name: "n".repeat(40) })) } };
    await assert.rejects(cluster.send(stack({ more: named })), /the service spec is too large for 1024 ports/);
  }
});
