// Tests which ports of services are behind the nodes' firewalls, before and after an upgrade, and what a deploy says.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CLOSED_ROUTERS, OPEN_HOST_PORTS, OPEN_PORTS } from "../../../../../manager/lifecycle/migrations/open-ports.ts";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { routerConfigOf, routerEntry } from "../../../../../manager/mechanisms/routing/entries.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { keptOpen } from "../../../../../proto/model/network/firewall.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied } from "../../control/users/deployer/support/bench.ts";

const PORTS = ["8080:80", { published: 8081, target: 80, mode: "host" }];

function file(ports: readonly unknown[], bypass?: boolean): StackSpec {
  const web = { image: "web:1", ports, "x-tsswarm": { bypass_firewall: bypass } };
  return shop(JSON.stringify({ name: "shop", services: { web } }), { isUp: false }).spec;
}

function setLevel({ fake }: Bench, migratedLevel: number | undefined): void {
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel }))));
}

async function deploy(bench: Bench, stack: StackSpec) {
  assert.equal((await bench.deploy(stack)).state, DeploymentState.COMPLETE);
  return state(bench);
}

/** What nodes are told: the service's entry has its ingress ports, and a task has its host ports. */
function state(bench: Bench) {
  bench.fake.settle();
  const { endpoint, id } = bench.service("shop_web");
  const task = bench.fake.running(id)[0] ?? assert.fail();
  const closed = (ports = task.ports) => ports.flatMap((port) => (port.behindFirewall ? port.publishedPort : []));
  assert.deepEqual(closed().sort(), closed(endpoint?.ports).sort());
  const listed = [...(OPEN_PORTS.oldBehavior?.(bench.fake.view) ?? [])].length;
  return { task: task.id, closed: closed().sort(), listed };
}

test("an upgrade keeps ports open and replaces no task, and only later ports are behind the firewall", async () => {
  const bench = await Bench.open();
  setLevel(bench, undefined);
  const { task, closed } = await deploy(bench, file(PORTS));
  assert.deepEqual(closed, []);
  await migrateState(bench.fake.store, [OPEN_PORTS, OPEN_HOST_PORTS]);
  bench.fake.newLeader();
  assert.deepEqual(state(bench), { task, closed: [], listed: 1 });
  assert.deepEqual(await deploy(bench, file(PORTS)), { task, closed: [], listed: 1 });
  bench.allow("port=*");
  await bench.submit(file([...PORTS, "8082:80"]));
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  assert.deepEqual(state(bench), { task, closed: [8082], listed: 1 });
  const ended = await deploy(bench, file(PORTS, false));
  assert.deepEqual({ ...ended, task }, { task, closed: [8080, 8081], listed: 0 });
});

test("a port that Docker chose stays open when the file, which names no port, is deployed after migrate", async () => {
  const bench = await Bench.open();
  setLevel(bench, 5);
  const moved = file(["30005:80"]);
  const services = moved.services.map(({ spec = assert.fail(), ...rest }) => ({
    ...rest,
    spec: { ...spec, endpoint: { mode: 0, ports: keptOpen(spec.endpoint?.ports ?? []) } },
  }));
  await deploy(bench, { ...moved, services });
  bench.allow("port=*");
  await bench.submit(file(["80"]));
  bench.finish();
  const { closed } = state(bench);
  assert.deepEqual([bench.service("shop_web").endpoint?.ports[0]?.publishedPort, closed], [30_005, []]);
});

test("routers open their ports, except in a cluster that had routes before the upgrade", async () => {
  for (const routes of [[], ["shop.example.com:80"]]) {
    const bench = await Bench.open();
    const opens = () => routerEntry(bench.fake.view, routerConfigOf(bench.fake.view), false).opensFirewall === true;
    setLevel(bench, undefined);
    const web = { image: "web:1", "x-tsswarm": { routes } };
    await deploy(bench, shop(JSON.stringify({ name: "shop", services: { web } }), { isUp: false }).spec);
    assert.equal(opens(), false);
    await migrateState(bench.fake.store, [CLOSED_ROUTERS]);
    assert.equal(opens(), routes.length === 0);
  }
});

test("bypassing the firewall needs a grant, survives a client that drops it, and ends with the file's key", async () => {
  const bench = await Bench.open();
  setLevel(bench, 5);
  bench.allow("port=*");
  await assertDenied(bench.submit(file(PORTS, true)), /bypass-firewall=8080/);
  bench.allow("port=*", "bypass-firewall=8080-8081");
  await bench.submit(file(PORTS, true));
  bench.finish();
  const { spec } = bench.service("shop_web");
  await bench.update({ ...spec, endpoint: { ...spec.endpoint, bypassFirewall: undefined } });
  assert.deepEqual(state(bench).closed, []);
  assert.deepEqual((await deploy(bench, file(PORTS))).closed, [8080, 8081]);

  bench.allow("port=*");
  const endpoint = bench.service("shop_web").spec.endpoint;
  const claiming = (more: object) => ({
    ...spec,
    endpoint: { ...endpoint, ports: endpoint.ports.map((port) => ({ ...port, ...more })) },
  });
  await assertDenied(bench.update(claiming({ keptOpen: true })), /bypass-firewall=8080/);
  await bench.update(claiming({ behindFirewall: false }));
  assert.deepEqual(state(bench).closed, [8080, 8081]);
});

test("a deploy prints the command for the ports that a node's firewall blocks", async () => {
  const bench = await Bench.open();
  setLevel(bench, 5);
  const firewall = { name: "ufw", allowed: [{ protocol: 6, first: 8080, last: 8080 }] };
  bench.fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, firewall } }));
  const said = async (stack: StackSpec) => {
    const response = JSON.stringify(await bench.send(stack));
    bench.finish();
    return /ufw blocks[^"]*/.exec(response)?.[0];
  };
  assert.equal(
    await said(file(PORTS)),
    "ufw blocks port 8081/tcp of service shop_web on host-n1; to open it, run there: ufw allow 8081/tcp",
  );
  assert.equal(await said(file(PORTS, true)), undefined);
  assert.equal(await said(file(["8080:80"])), undefined);
});
