// Tests that a service keeps its access to metadata services when it is created again, by `migrate` or a rollback.

import assert from "node:assert/strict";
import { test } from "node:test";
import { METADATA_ACCESS } from "../../../../../manager/lifecycle/migrations/metadata-access.ts";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied } from "../../control/users/deployer/support/bench.ts";

const WEB = { image: "web:1", ports: [{ published: 8081, target: 80, mode: "host" }] };

function file(services: object): StackSpec {
  return shop(JSON.stringify({ name: "shop", services }), { isUp: false }).spec;
}

async function open(migratedLevel: number | undefined): Promise<Bench> {
  const bench = await Bench.open();
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel }))));
  return bench;
}

function isBlocked(bench: Bench, name: string): boolean {
  bench.fake.settle();
  return (bench.fake.running(bench.service(name).id)[0] ?? assert.fail()).blocksMetadata === true;
}

const listed = ({ fake }: Bench): string => [...(METADATA_ACCESS.oldBehavior?.(fake.view) ?? [])][0]?.detail ?? "";

test("services and jobs from Docker keep their access and are listed, unlike those that are added later", async () => {
  const bench = await open(5);
  await bench.deploy(file({ web: WEB }), { isTakeover: true });
  const [job] = file({ seed: { image: "web:1", deploy: { mode: "replicated-job" } } }).services;
  await bench.control.createService({ spec: job?.spec, halted: true }, LOCAL);
  assert.equal(isBlocked(bench, "shop_web"), false);
  await bench.deploy(file({ web: { ...WEB, image: "web:2" }, api: { image: "web:1" } }));
  assert.deepEqual([isBlocked(bench, "shop_web"), isBlocked(bench, "shop_api")], [false, true]);
  assert.match(listed(bench), /: shop_seed,? (and )?shop_web$/);
});

test("a deployer cannot claim that a service comes from Docker", async () => {
  const bench = await open(5);
  const stack = file({ seed: { image: "web:1", deploy: { mode: "replicated-job" } } });
  await assertDenied(bench.submit(stack, { isTakeover: true }), /from Docker/);
  await assertDenied(bench.ci.createService({ spec: stack.services[0]?.spec, halted: true }, LOCAL), /from Docker/);
});

test("a service that a failed deploy removed returns with its access", async () => {
  const bench = await open(undefined);
  await bench.deploy(file({ web: WEB }));
  await migrateState(bench.fake.store, [METADATA_ACCESS]);
  const { id } = bench.service("shop_web");
  await bench.send(file({ renamed: WEB }), { prune: true });
  bench.until(() => bench.fake.view.services.all().some(({ spec }) => spec.name === "shop_renamed"));
  await bench.control.cancelDeployment({ stack: "shop", requestId: "" }, LOCAL);
  assert.equal(bench.finish().state, DeploymentState.ROLLED_BACK);
  assert.notEqual(bench.service("shop_web").id, id);
  assert.equal(isBlocked(bench, "shop_web"), false);
});
