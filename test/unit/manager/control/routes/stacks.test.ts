// Routes in stack deploys: removal, moves between services, rollbacks and plans.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ListRoutesResponse } from "../../../../../proto/gen/routes.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { RouteCluster, certificateFor } from "../../../../support/clusters/route-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const { COMPLETE, ROLLED_BACK } = DeploymentState;

function routed(...routes: readonly string[]): object {
  return { image: "web:1", "x-tsswarm": { routes } };
}

function stack(services: Readonly<Record<string, object>>, pem?: string): StackSpec {
  const secrets = pem === undefined ? {} : { secrets: { site: { file: "./site.pem" } } };
  return shop({ "compose.yml": JSON.stringify({ services, ...secrets }), "site.pem": pem ?? "" }).spec;
}

/** Deploys `from`, then `to` with a service that fails last, then `to`. The routes and ports must follow each time. */
async function assertMoves(from: Record<string, object>, to: Record<string, object>): Promise<void> {
  const stateOf = ({ fake }: RouteCluster): unknown =>
    Object.fromEntries(
      fake.view.services
        .all()
        .filter(({ pendingDelete }) => !pendingDelete)
        .map(({ spec }) => [spec.name, [spec.routes, spec.endpoint.ports]]),
    );
  const [cluster, fresh] = [new RouteCluster(), new RouteCluster()];
  assert.equal((await cluster.deploy(stack(from))).state, COMPLETE);
  const before = stateOf(cluster);
  const failing = { ...to, z: { image: "crash:1", depends_on: Object.keys(to) } };
  const failed = await cluster.deploy(stack(failing), { prune: true });
  assert.equal(failed.state, ROLLED_BACK, failed.reason);
  assert.deepEqual(stateOf(cluster), before);
  const moved = await cluster.deploy(stack(to), { prune: true });
  assert.equal(moved.state, COMPLETE, moved.reason);
  await fresh.deploy(stack(to));
  assert.deepEqual(stateOf(cluster), stateOf(fresh));
}

test("routes move between the services of a stack, and back if the deploy fails", async () => {
  await assertMoves(
    { a: routed("x.test:80"), b: routed("y.test:80") },
    { a: routed("y.test:80"), b: routed("x.test:80") },
  );
  await assertMoves({ old: routed("x.test:80,host=y.test") }, { new: routed("y.test:80") });
  await assertMoves({ a: routed("x.test:80") }, { a: { image: "web:1" } });
});

test("services that share a host change its certificate source together", async () => {
  const both = (tls: string): Record<string, object> => ({
    a: routed(`x.test:80,tls=${tls}`),
    b: routed(`x.test/b:80,host=y.test,tls=${tls}`),
  });
  await assertMoves(both("internal"), both("none"));
});

test("one deploy replaces a proxy that publishes the routers' ports, or brings it back", async () => {
  const proxied = { proxy: { image: "proxy:1", ports: ["80:80", "443:443"] }, web: { image: "web:1" } };
  await assertMoves(proxied, { web: routed("x.test:80") });
  await assertMoves({ web: routed("x.test:80") }, proxied);
});

test("a conflict fails the plan, whether it is inside the stack or with a service that stays", async () => {
  const cluster = new RouteCluster();
  await cluster.deploy(stack({ a: routed("x.test:80") }));
  const inUse = /route x\.test is already in use by service shop_a/;
  await assert.rejects(cluster.send(stack({ b: routed("x.test:80") }), { dryRun: true }), inUse);
  await assert.rejects(cluster.send(stack({ b: routed("x.test:80"), a: routed("x.test:81") })), inUse);
  const { steps } = await cluster.send(stack({ a: routed("x.test:80,sticky") }), { dryRun: true });
  assert.deepEqual(
    steps.flatMap(({ differences }) => differences),
    ["- routes: x.test:80", "+ routes: x.test:80,sticky"],
  );
  assert.deepEqual(cluster.routes("shop_a"), ["x.test:80"]);
});

test("a certificate is a secret of the stack, and changes together with the hosts", async () => {
  const cluster = new RouteCluster();
  const [x, y] = await Promise.all([certificateFor("x.test"), certificateFor("y.test")]);
  await assert.rejects(cluster.send(stack({ a: routed("x.test:80,cert=site") }, y)), /do not cover x\.test/);
  assert.equal((await cluster.deploy(stack({ a: routed("x.test:80,cert=site") }, x))).state, COMPLETE);
  const moved = { a: routed("y.test:80,cert=site") };
  const failed = await cluster.deploy(stack({ ...moved, z: { image: "crash:1", depends_on: ["a"] } }, y));
  assert.equal(failed.state, ROLLED_BACK, failed.reason);
  assert.deepEqual(cluster.routes("shop_a"), ["x.test:80,cert=shop_site"]);
  assert.equal((await cluster.deploy(stack(moved, y))).state, COMPLETE);
});

test("stack wait waits for the stack's routes, and asks for none if it has none", async () => {
  const cluster = new RouteCluster();
  const asked: (readonly string[])[] = [];
  const control = {
    ...cluster.client,
    async *listRoutes({ serviceIds }: { readonly serviceIds: readonly string[] }) {
      const pendingNodeIds = asked.push(serviceIds) === 1 ? ["n1"] : [];
      const route = { serviceId: "s", serviceName: "shop_a", certificates: [{ host: "a.test" }], pendingNodeIds };
      yield await Promise.resolve(ListRoutesResponse.create({ routes: [route], routers: [{ nodeId: "n1" }] }));
    },
  };
  const wait = async (): Promise<string> => (await runCommand(["stack", "wait", "shop"], { control })).out;
  await cluster.deploy(stack({ b: routed() }));
  assert.match(await wait(), /Stack shop is deployed\n$/);
  await cluster.deploy(stack({ a: routed("a.test:80"), b: routed() }));
  assert.match(await wait(), /Service shop_a is served at http:\/\/a\.test\nStack shop is deployed\n$/);
  const { id } = cluster.service("shop_a");
  assert.deepEqual(asked, [[id], [id]]);
});

test("a deploy that omits them keeps the routes, the autoscaling and the shared volumes", async () => {
  const file = (extension: object): StackSpec => {
    const services = { a: { image: "web:1", volumes: ["data:/data"], "x-tsswarm": extension } };
    return shop({ "compose.yml": JSON.stringify({ services, volumes: { data: {} } }) }).spec;
  };
  const cluster = new RouteCluster();
  await cluster.deploy(file({ routes: "a.test:80", autoscale: { min: 1, max: 3, cpu: 1 }, shared_volumes: ["data"] }));
  const before = cluster.service("shop_a").spec;
  const plain = file({});
  const services = plain.services.map((each) => ({
    ...each,
    spec: each.spec && { ...each.spec, routes: undefined, autoscale: undefined },
  }));
  await cluster.deploy({ ...plain, services });
  assert.deepEqual(cluster.service("shop_a").spec, before);
  await cluster.deploy(plain);
  const { autoscale, routes, task } = cluster.service("shop_a").spec;
  assert.deepEqual([autoscale, routes, task.container.mounts[0]?.volumeShared], [undefined, undefined, undefined]);
});
