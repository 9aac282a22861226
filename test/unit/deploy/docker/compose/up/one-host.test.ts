// Services that expect to share a host run on one node, and stay together through deploys, drains and joins.

import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf } from "../../../../../../deploy/docker/compose/stack/stack.ts";
import { NodeSpec_Availability } from "../../../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { DeploymentState } from "../../../../../../proto/model/service/stack.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { Bench, assertDenied, replicas, service } from "../../../../manager/control/users/deployer/support/bench.ts";
import { projectOf } from "../support/project.ts";

const SOCKET = 'volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]';
const PLAIN = "init: true";
const APART = ["same_node"];

function on(nodeId: string): string {
  return `deploy: { placement: { constraints: [node.id==${nodeId}] } }`;
}

/** The services are named s0, s1 and so on. */
function stack(services: readonly string[], ignore: readonly string[] = []): StackSpec {
  const text = services.map((keys, index) => `s${index}: { image: "good:1", restart: always, ${keys} }`).join(", ");
  const project = projectOf(`{ services: { ${text} }, volumes: { a: {}, b: {} } }`, { isUp: true });
  const { spec } = stackOf(project, "shop", { ignore });
  project.reading.losses.check(ignore);
  return spec;
}

async function deployed(spec: StackSpec, cluster = new StackCluster()): Promise<StackCluster> {
  if (cluster.fake.view.networks.byName("host").length === 0) cluster.fake.createNetwork("host", { driver: "host" });
  const { reason, state } = await cluster.deploy(spec);
  assert.equal(state, DeploymentState.COMPLETE, reason);
  cluster.fake.settle();
  return cluster;
}

/** The node of each running task. */
function nodesOf({ fake }: StackCluster): readonly string[] {
  return fake.view.services.all().flatMap(({ id }) => fake.running(id).map(({ nodeId }) => nodeId));
}

for (const [first, second] of [
  ['volumes: ["/srv/media/tv:/tv"]', 'volumes: ["/srv/media:/media:ro"]'],
  [SOCKET, PLAIN],
  ["network_mode: host", 'ports: ["127.0.0.1:5432:5432"]'],
] as const)
  test(`a service with ${first} runs where the other must`, async () => {
    assert.deepEqual(nodesOf(await deployed(stack([first, `${second}, ${on("n2")}`]))), ["n2", "n2"]);
    const last = `${first}, depends_on: { s1: { condition: service_healthy } }, ${on("n3")}`;
    assert.deepEqual(nodesOf(await deployed(stack([last, second]))), ["n3", "n3"]);
  });

test("global services, and separate, read-only and system paths, need no common node", () => {
  const common = '"/etc/localtime:/etc/localtime", "/srv/ca:/ca:ro"';
  for (const services of [
    [`volumes: ["/srv/a:/a", ${common}]`, `volumes: ["/srv/ab:/a", ${common}]`],
    [`${SOCKET}, deploy: { mode: global }`, PLAIN, PLAIN],
    [SOCKET, "deploy: { mode: global }"],
  ])
    for (const { spec } of stack(services).services) assert.equal(spec?.task?.placement?.beside, undefined);
});

for (const first of [SOCKET, `${SOCKET}, scale: 2`, `${SOCKET}, network_mode: "service:s2"`])
  test(`replicas and sidecars stay with ${first} through scaling, a join and a drain`, async () => {
    const cluster = await deployed(stack([first, "scale: 3", PLAIN, 'network_mode: "service:s2"']));
    const before = nodesOf(cluster);
    const [home = ""] = before;
    assert.deepEqual([...new Set(before)], [home]);
    cluster.fake.addNode("n4");
    await deployed(stack([first, "scale: 4", PLAIN, 'network_mode: "service:s2"']), cluster);
    assert.deepEqual(nodesOf(cluster), [...before, home]);
    cluster.fake.setAvailability(home, NodeSpec_Availability.DRAIN);
    cluster.until(() => nodesOf(cluster).length === before.length + 1 && !nodesOf(cluster).includes(home));
    cluster.fake.settle();
    assert.equal(new Set(nodesOf(cluster)).size, 1);
  });

test("services with volumes that start before the socket's service choose one node, and keep it there", async () => {
  const last = `${SOCKET}, depends_on: { s1: { condition: service_healthy }, s2: { condition: service_healthy } }`;
  const cluster = await deployed(stack([last, 'volumes: ["a:/a"]', 'volumes: ["b:/b"]']));
  const [home = ""] = nodesOf(cluster);
  assert.deepEqual(nodesOf(cluster), [home, home, home]);
  const running = cluster.running();
  cluster.fake.setAvailability(home, NodeSpec_Availability.DRAIN);
  cluster.fake.settle();
  assert.deepEqual(cluster.running(), running);
});

test("linking an existing stack replaces only the tasks on other nodes, and unlinking none", async () => {
  const services = [`${SOCKET}, ${on("n1")}`, "scale: 3"];
  const cluster = await deployed(stack(services, APART));
  assert.equal(new Set(nodesOf(cluster)).size, 3);
  const staying = cluster.fake.view.tasks.byNode("n1").map(({ id }) => id);
  await deployed(stack(services), cluster);
  cluster.until(() => nodesOf(cluster).join() === "n1,n1,n1,n1");
  const running = cluster.running();
  assert.ok(staying.every((id) => Object.values(running).flat().includes(id)));
  assert.deepEqual((await deployed(stack(services, APART), cluster)).running(), running);
});

test("services that cannot share a node are rejected, with the flag that lets them run apart", async () => {
  const pinned = [`${SOCKET}, ${on("n1")}`, on("n2")];
  await assert.rejects(deployed(stack(pinned)), /docker.sock.* shop_s0, shop_s1 on one node, .* --ignore same_node/);
  assert.deepEqual(nodesOf(await deployed(stack(pinned, APART))).toSorted(), ["n1", "n2"]);
  const spread = [SOCKET, "deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } }"];
  assert.throws(() => stack(spread), /shop_s1 needs several nodes because of max_replicas_per_node\n.*same_node/);
});

test("a task is replaced for its container_name only if a service may look for it", async () => {
  for (const [first, isReplaced] of [
    [PLAIN, false],
    [SOCKET, true],
  ] as const) {
    const spec = stack([`${first}, ${on("n1")}`, `container_name: db, ${on("n1")}`]);
    const unnamed = JSON.stringify(spec, (key, value: unknown) =>
      ["beside", "containerName"].includes(key) ? undefined : value,
    );
    const cluster = await deployed(JSON.parse(unnamed) as StackSpec);
    const before = cluster.running();
    const after = (await deployed(spec, cluster)).running();
    assert.deepEqual(after["shop_s0"], before["shop_s0"]);
    assert.equal(after["shop_s1"]?.[0] !== before["shop_s1"]?.[0], isReplaced);
  }
});

test("an update keeps the link, and a deployer cannot link to another stack", async () => {
  const bench = await Bench.open();
  await bench.deploy(stack([SOCKET, PLAIN]));
  await bench.update(service({}, {}, { name: "shop_s1", ...replicas(2) }), {}, bench.control);
  assert.equal(bench.service("shop_s1").spec.task.placement.beside, "shop_s0");
  await assertDenied(bench.create(service({}, { placement: { beside: "bank_db" } })), /following service bank_db/);
});
