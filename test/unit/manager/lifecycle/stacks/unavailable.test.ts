// A deploy that fails for an unchanged service, a port or a route is rejected beforehand, or else rolled back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { routeEntries } from "../../../../../manager/mechanisms/routing/entries.ts";
import { Cluster, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  ClusterSpec,
  VolumePolicy,
  Mount_Type,
  NodeSpec_Availability,
  RestartPolicy_Condition,
  type ServiceSpec,
} from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const { COMPLETE, FAILED, ROLLED_BACK } = DeploymentState;
const IGNORE = { ignore: ["unavailable"] };
const PORT = { endpoint: { ports: [{ targetPort: 80, publishedPort: 8080 }] } };
const ROUTE = { routes: { routes: [{ hosts: ["shop.test"], port: 80 }] } };
const ROUTER = { nodeId: "n1", hostname: "host1", error: "", down: false, draining: false };
const SERVING = { statuses: () => [ROUTER], pendingNodeIds: () => [], failures: () => [] };

function service(name: string, image: string, more: object = {}): StackService {
  return StackService.create({ spec: { name, task: { container: { image } }, ...more } as ServiceSpec });
}

function database(image: string): StackService {
  const mounts = [{ type: Mount_Type.VOLUME, source: "data", target: "/data" }];
  return service("db", "", { task: { container: { image, mounts } } });
}

function stack(...services: readonly StackService[]): StackSpec {
  return StackSpec.create({ name: "shop", services });
}

function imageOf(cluster: StackCluster, name: string): string | undefined {
  return cluster.fake.running(cluster.service(name).id)[0]?.spec.container.image;
}

async function assertRejected(cluster: StackCluster, sent: StackSpec, reason: RegExp): Promise<void> {
  const { version } = cluster.fake.view;
  await assert.rejects(cluster.send(sent), reason);
  await assert.rejects(cluster.send(sent), /nothing was changed.*--ignore unavailable/s);
  await cluster.send(sent, { dryRun: true });
  assert.equal(cluster.fake.view.version, version);
}

test("a deploy beside a service without a node is rejected, unless it is the fix or ignores that", async () => {
  const cluster = new StackCluster();
  const pinned = service("db", "", {
    task: { container: { image: "good:1" }, placement: { constraints: ["node.id==n3"] } },
  });
  await cluster.deploy(stack(service("web", "good:1"), pinned));
  cluster.fake.setState("n3", NodeStatus_State.DOWN);
  cluster.fake.settle();
  const next = stack(service("web", "good:2"), pinned);
  await assertRejected(cluster, next, /service db is unchanged, and has 0\/1 running/);
  assert.equal((await cluster.deploy(next, IGNORE)).state, COMPLETE);
  assert.equal((await cluster.deploy(stack(service("web", "sick:3"), pinned), IGNORE)).state, ROLLED_BACK);
  assert.equal(imageOf(cluster, "web"), "good:2");
  assert.equal((await cluster.deploy(stack(service("web", "good:2"), service("db", "good:1")))).state, COMPLETE);
});

test("a deploy that makes an unchanged service crash is rolled back, whatever it ignores", async () => {
  const cluster = new StackCluster();
  const sidecar = service("sidecar", "reader:1");
  await cluster.deploy(stack(service("web", "good:1"), sidecar));
  cluster.fake.fate = ({ spec, status }) =>
    spec.container.image === "reader:1" && status.state === TaskState.RUNNING && imageOf(cluster, "web") === "good:2"
      ? TaskState.FAILED
      : undefined;
  const { reason, state } = await cluster.deploy(stack(service("web", "good:2"), sidecar), IGNORE);
  assert.deepEqual([state, imageOf(cluster, "web")], [ROLLED_BACK, "good:1"]);
  assert.match(reason, /^service sidecar is unchanged/);
});

test("a service that was crashing before is no reason to put an old image on converted data", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(stack(database("good:1")));
  await cluster.deploy(stack(database("good:1"), service("app", "sick:1")), { noRollback: true });
  const { reason, state } = await cluster.deploy(stack(database("good:2"), service("app", "sick:1")));
  assert.deepEqual([state, imageOf(cluster, "db")], [FAILED, "good:2"]);
  assert.match(reason, /stay in effect, because the new image of db has started on its data/);
});

test("a new port that is taken on every node rolls the deploy back, and an existing one rejects it", async () => {
  const cluster = new StackCluster();
  const { programPorts } = cluster.fake;
  await cluster.deploy(stack(service("web", "good:1")));
  for (const id of ["n1", "n2", "n3"]) programPorts.set(id, ["8080/tcp"]);
  const { reason, state } = await cluster.deploy(stack(service("web", "good:2", PORT)));
  assert.deepEqual([state, imageOf(cluster, "web")], [ROLLED_BACK, "good:1"]);
  assert.match(reason, /web cannot be reached: port 8080\/tcp is already in use on every node/);
  programPorts.delete("n1");
  assert.equal((await cluster.deploy(stack(service("web", "good:2", PORT)))).state, COMPLETE);
  programPorts.set("n1", ["8080/tcp"]);
  await assertRejected(cluster, stack(service("web", "good:3", PORT)), /port 8080\/tcp is already in use/);
  assert.equal((await cluster.deploy(stack(service("web", "good:3")))).state, COMPLETE);
});

test("a new route that is not served rolls the deploy back, and a broken router rejects the next", async () => {
  const cluster = new StackCluster();
  const broken = { ...SERVING, statuses: () => [{ ...ROUTER, error: "port 80 is in use" }] };
  const routed = stack(service("web", "good:1", ROUTE));
  for (const [routers, why] of [
    [broken, /router host1: port 80 is in use/],
    [{ ...SERVING, statuses: () => [] }, /no node is a router/],
    [{ ...SERVING, pendingNodeIds: () => ["n1"] }, /router host1 has not confirmed/],
    [{ ...SERVING, failures: () => [{ nodeId: "n1", message: "bad key" }] }, /bad key/],
  ] as const) {
    cluster.fake.routers = routers;
    const { reason, state } = await cluster.deploy(routed);
    assert.deepEqual([state, cluster.running()], [ROLLED_BACK, {}]);
    assert.match(reason, why);
  }
  cluster.fake.routers = SERVING;
  assert.equal((await cluster.deploy(routed)).state, COMPLETE);
  cluster.fake.routers = broken;
  const next = stack(service("web", "good:2", ROUTE));
  await assertRejected(cluster, next, /router host1: port 80 is in use/);
  assert.equal((await cluster.deploy(next, IGNORE)).state, COMPLETE);
});

test("a route that was broken before rejects a deploy that cannot fix it, and rolls back no converted data", async () => {
  const cluster = new StackCluster();
  const web = (image: string) => service("web", image, ROUTE);
  cluster.fake.routers = SERVING;
  await cluster.deploy(stack(database("good:1"), web("good:1")));
  const isWeb = (routeId: string): boolean => routeEntries(cluster.service("web")).some(({ id }) => id === routeId);
  cluster.fake.routers = { ...SERVING, failures: (id) => (isWeb(id) ? [{ nodeId: "n1", message: "bad key" }] : []) };
  await assertRejected(
    cluster,
    stack(database("good:2"), web("good:1")),
    /web cannot be reached: router host1: bad key/,
  );
  await assertRejected(
    cluster,
    stack(database("good:1"), web("good:2")),
    /web cannot be reached: router host1: bad key/,
  );
  assert.equal((await cluster.deploy(stack(database("good:1"), web("good:2")), IGNORE)).state, COMPLETE);
  // It could be the service that the route's forward-auth lacks.
  const login = service("login", "good:1", { routes: { routes: [{ hosts: ["login.test"], port: 80 }] } });
  const { state } = await cluster.deploy(stack(database("good:2"), web("good:2"), login));
  assert.deepEqual([state, imageOf(cluster, "db")], [FAILED, "good:2"]);
});

test("a new leader waits for its own reports before it judges a route", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const waitFor = (ms: number, endMs = fake.nowMs + ms): void => cluster.until(() => fake.nowMs >= endMs);
  fake.routers = { ...SERVING, pendingNodeIds: () => ["n1"] };
  await cluster.send(stack(service("web", "good:1", ROUTE)));
  waitFor(40_000);
  fake.newLeader();
  waitFor(40_000);
  fake.routers = SERVING;
  assert.equal(cluster.finish().state, COMPLETE);
});

test("a router that reports late still gets time to try again", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const waitFor = (ms: number, endMs = fake.nowMs + ms): void => cluster.until(() => fake.nowMs >= endMs);
  fake.routers = { ...SERVING, pendingNodeIds: () => ["n1"] };
  await cluster.send(stack(service("web", "good:1", ROUTE)));
  waitFor(30_000);
  fake.routers = { ...SERVING, statuses: () => [{ ...ROUTER, error: "port 80 is in use" }] };
  waitFor(5_000);
  fake.routers = SERVING;
  assert.equal(cluster.finish().state, COMPLETE);
});

test("a finished setup script and a stopped service hold up no deploy, even without their node", async () => {
  const cluster = new StackCluster();
  const restart = { condition: RestartPolicy_Condition.NONE };
  const task = { container: { image: "once:1" }, restart, composeLifecycle: true };
  const stopped = service("stopped", "good:1", { mode: { $case: "replicated", value: { replicas: 0 } } });
  const deploy = (image: string) =>
    cluster.deploy(stack(service("setup", "", { task }), stopped, service("web", image)));
  assert.equal((await deploy("good:1")).state, COMPLETE);
  assert.equal((await deploy("good:2")).state, COMPLETE);
  const [{ id, nodeId } = assert.fail()] = cluster.fake.tasksOf(cluster.service("setup").id);
  cluster.fake.setState(nodeId, NodeStatus_State.DOWN);
  cluster.fake.settle();
  assert.equal((await deploy("good:3")).state, COMPLETE);
  assert.deepEqual(
    cluster.fake.tasksOf(cluster.service("setup").id).map((each) => each.id),
    [id],
  );
});

test("a service that its data keeps running on a drained node is available", async () => {
  const cluster = new StackCluster();
  const spec = ClusterSpec.create({ onVolumeUnavailable: VolumePolicy.WAIT });
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", spec }))));
  const deploy = (db: string, web: string) => cluster.deploy(stack(database(db), service("web", web)));
  await deploy("good:1", "good:1");
  const [{ id, nodeId } = assert.fail()] = cluster.fake.running(cluster.service("db").id);
  cluster.fake.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
  cluster.fake.settle();
  assert.equal((await deploy("good:1", "good:2")).state, COMPLETE);
  assert.equal((await deploy("good:2", "good:2")).state, ROLLED_BACK);
  assert.equal((await deploy("good:1", "good:3")).state, COMPLETE);
  assert.deepEqual(cluster.running()["db"], [id]);
});
