// Tests the managers' part of sidecars: the order of a deploy, replacement, validation and deployers' rights.

import assert from "node:assert/strict";
import { test } from "node:test";
import { because } from "../../../../../proto/base/reason.ts";
import { AutoscalePolicy } from "../../../../../proto/gen/route-specs.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import {
  BANK,
  Bench,
  type Fields,
  assertDenied,
  replicas,
  service,
} from "../../control/users/deployer/support/bench.ts";

function pair({ app = "good:1", vpn = "vpn:1", link = 'network_mode: "service:vpn"' } = {}): StackSpec {
  const services = `{ vpn: { image: "${vpn}" }, app: { image: "${app}", restart: "no", ${link} } }`;
  return shop(`services: ${services}`, { isUp: true }).spec;
}

function joining(name: string): Fields {
  return { networkOf: { service: name }, placement: { follows: [name] } };
}

/** The target becomes healthy only beside a working sidecar. */
async function deployed(): Promise<Bench> {
  const bench = await Bench.open();
  const { fake } = bench;
  const { fate } = fake;
  fake.fate = (task) => {
    const { desiredState, nodeId, spec, status } = task;
    const [kind, version] = spec.container.image.split(":");
    const isServed = fake.view.tasks
      .byNode(nodeId)
      .some((other) => other.spec.container.image === `good:${version}` && other.status.state === TaskState.RUNNING);
    const waits = kind === "vpn" && status.state === TaskState.STARTING && wantsToRun(desiredState) && !isServed;
    return waits ? status.state : fate(task);
  };
  await bench.submit(pair());
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  return bench;
}

test("a target that needs its sidecar is deployed, updated, rolled back and drained", async () => {
  const bench = await deployed();
  const { fake } = bench;
  assert.equal((await bench.deploy(pair({ vpn: "vpn:2", app: "good:2" }))).state, DeploymentState.COMPLETE);
  const { reason, state } = await bench.deploy(pair({ vpn: "vpn:3", app: "crash:3" }));
  assert.equal(state, DeploymentState.ROLLED_BACK, reason);
  const nodes = (): readonly string[] =>
    ["shop_vpn", "shop_app"].flatMap((name) => fake.running(bench.service(name).id).map(({ nodeId }) => nodeId));
  const [drained = ""] = nodes();
  fake.setAvailability(drained, NodeSpec_Availability.DRAIN);
  bench.until(() => nodes().length === 2 && !nodes().includes(drained));
  assert.equal(new Set(nodes()).size, 1);
});

test("a sidecar that loses its network is replaced at once despite its policy, and its update continues", async () => {
  const bench = await deployed();
  const { fake } = bench;
  const { id } = bench.service("shop_app");
  await bench.send(pair({ app: "good:2" }));
  for (let round = 0; round < 6; round += 1) {
    bench.until(() => fake.running(id)[0]?.spec.container.image === "good:2");
    const [task = assert.fail()] = fake.running(id);
    assert.deepEqual([task.restarts, task.quickFailures, task.notBeforeMs], [0, 0, 0]);
    const status = { ...task.status, state: TaskState.SHUTDOWN, message: "gone", why: because("network-lost") };
    fake.commit((tx) => tx.tasks.update({ ...task, status, endedAtMs: fake.nowMs }));
  }
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
});

test("neither side can be scaled up or autoscaled", async () => {
  for (const link of ['network_mode: "service:vpn"', "volumes_from: [vpn]"]) {
    const bench = await Bench.open();
    await bench.deploy(pair({ link }));
    for (const { spec } of [bench.service("shop_vpn"), bench.service("shop_app")]) {
      for (const change of [replicas(2), { autoscale: AutoscalePolicy.create({ min: 1, max: 2, nanoCpus: 1e9 }) }])
        await assert.rejects(bench.update({ ...spec, ...change }), /only one replica and no autoscaling/);
      await bench.update({ ...spec, ...replicas(0) });
    }
  }
});

test("only a deploy gives a sidecar a network of its own", async () => {
  const bench = await deployed();
  const update = (name: string, task: Fields, rest: Fields = {}): Promise<unknown> =>
    bench.update(service({}, task, { name, ...rest }), {}, bench.control);
  await update("shop_app", {});
  assert.equal(bench.service("shop_app").spec.task.networkOf?.service, "shop_vpn");
  await assert.rejects(update("shop_app", { networks: [{ target: "shop_net" }] }), /set them on shop_vpn/);
  await assert.rejects(update("shop_vpn", { networks: [{ target: "host" }] }), /namespace of its own/);
  await assert.rejects(update("shop_vpn", {}, { labels: BANK }), /same stack/);
  await bench.deploy(pair({ link: "" }));
  assert.equal(bench.service("shop_app").spec.task.networkOf, undefined);
});

test("a new service inherits a sidecar only in a deploy that lists both", async () => {
  const bench = await deployed();
  assert.match((await bench.control.removeService({ ref: "shop_vpn" }, LOCAL)).warning ?? "", /shop_app stops too/);
  await assert.rejects(bench.createAsAdmin(service({}, {}, { name: "shop_vpn" })), /shop_app would share/);
  await assert.rejects(bench.send(shop("services: { vpn: { image: vpn } }").spec), /shop_app would share/);
  assert.equal((await bench.deploy(pair())).state, DeploymentState.COMPLETE);
});

test("a deployer needs the grants of every running version of the target, which must be in the stack", async () => {
  const bench = await Bench.open();
  await assert.rejects(bench.create(service({}, joining("bank_db"))), /same stack/);
  const sidecar = service({}, joining("shop_vpn"));
  await assert.rejects(bench.create(sidecar), /does not exist/);
  const endpoint = { ports: [{ targetPort: 80, publishedPort: 80 }] };
  await bench.createAsAdmin(service({}, { networks: [{ target: "bank_net" }] }, { name: "shop_vpn", endpoint }));
  bench.fake.settle();
  await assertDenied(bench.create(sidecar), /network=bank_net --allow-add port=80/);
  await bench.update(service({}, {}, { name: "shop_vpn" }));
  await assertDenied(bench.create(sidecar), /network of service shop_vpn: joining network bank_net/);
  bench.allow("network=bank_net", "port=80");
  await bench.create(sidecar);
});

test("one deploy can remove a sidecar or its link and scale the target", async () => {
  for (const app of ["", 'app: { image: "good:1", depends_on: [vpn] }']) {
    const bench = await Bench.open();
    await bench.deploy(pair());
    const { spec } = shop(`services: { vpn: { image: "vpn:1", scale: 2 }, ${app} }`, { isUp: true });
    if (app === "") await assert.rejects(bench.send(spec), /only one replica/);
    assert.equal((await bench.deploy(spec, { prune: true })).state, DeploymentState.COMPLETE);
    assert.equal(bench.fake.running(bench.service("shop_vpn").id).length, 2);
  }
});
