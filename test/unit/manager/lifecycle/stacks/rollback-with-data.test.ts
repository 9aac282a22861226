// Tests what `rollback --with-data` returns to, what it says first, and who may run it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RunServiceRequest } from "../../../../../proto/gen/one-off.ts";
import { Mount, Mount_Type } from "../../../../../proto/gen/specs.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { DATA, RewindCluster, type Shop, sized, withImage } from "../../../../support/clusters/rewind-cluster.ts";
import { NFS, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const ROLLBACK = "rollback shop --with-data";
const BROKEN: Shop = { migrate: "crash" };

async function after(...releases: readonly Shop[]): Promise<RewindCluster> {
  const cluster = new RewindCluster();
  for (const [at, options] of releases.entries()) await cluster.deploy(at + 1, options);
  return cluster;
}

async function rollBack(cluster: RewindCluster, flags = "", stack?: string): Promise<string> {
  const { code, err, out } = await cluster.tsswarm(`${ROLLBACK} --yes ${flags}`.trim(), stack);
  assert.equal(code, 0, err);
  cluster.settle(1_000);
  return out + err;
}

async function rejects(cluster: RewindCluster, line: string, message: RegExp, stack?: string): Promise<string> {
  const before = [cluster.state, cluster.deployment.id];
  const { code, err } = await cluster.tsswarm(line, stack);
  assert.match(err, message);
  assert.deepEqual([code, cluster.state, cluster.deployment.id], [1, ...before]);
  return err;
}

test("code and data return together, a service of the later release goes, and a repetition changes nothing", async () => {
  const cluster = await after({}, {}, { more: [withImage(specOf("shop_mail", []), "mail:3")] });
  assert.match(await rollBack(cluster), /Restored volume shop_data\n[^]*Release 4 is complete/);
  assert.equal(cluster.state, "schema:2 web:2 web:2");
  assert.deepEqual(cluster.view.services.byName("shop_mail"), []);
  await rejects(cluster, `${ROLLBACK} --yes`, /release 4 of stack shop has already taken the data back/);
  await rollBack(cluster, "--to 1");
  assert.equal(cluster.state, "schema:1 web:1 web:1");
  await cluster.deploy(6);
  assert.equal(cluster.state, "schema:6 web:6 web:6");
});

test("a failed migration names the command, which keeps the code and goes back before the first attempt", async () => {
  const cluster = await after({}, {}, BROKEN, BROKEN);
  assert.equal(cluster.state, "schema:4 web:2 web:2");
  const { err } = await cluster.tsswarm("stack wait shop");
  assert.match(err, /was rolled back[^]*"tsswarm rollback --with-data shop"/);
  assert.match(await rollBack(cluster), /just before release 3/);
  assert.equal(cluster.state, "schema:2 web:2 web:2");
});

test("services that keep failing on the broken data do not stand in the way", async () => {
  const cluster = await after({}, BROKEN);
  cluster.crashing.add("web:1");
  const endMs = cluster.nowMs + 120_000;
  cluster.until(() => cluster.nowMs >= endMs);
  await rollBack(cluster, "--detach");
  cluster.until(() => cluster.schemas.get(DATA) === "1");
  cluster.crashing.clear();
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE, cluster.deployment.reason);
  assert.equal(cluster.state, "schema:1 web:1 web:1");
});

test("failures that are hours apart leave the choice to the user", async () => {
  const cluster = await after({}, BROKEN);
  cluster.settle(2 * 3_600_000);
  await cluster.deploy(3, BROKEN);
  await rejects(cluster, `${ROLLBACK} --yes`, /add --before 2 \(2 hours ago\) or --before 3 /);
  await rejects(cluster, "rollback shop --before 2", /needs --with-data/);
  await rejects(cluster, `${ROLLBACK} --before 9`, /release 9/);
  await rejects(cluster, `${ROLLBACK} --before 2 --to 3`, /must name a later release/);
  await rollBack(cluster, "--before 2");
  assert.equal(cluster.state, "schema:1 web:1 web:1");
});

test("after a rollback without data, only the data follows", async () => {
  const cluster = await after({}, {}, {});
  assert.equal((await cluster.tsswarm("rollback shop")).code, 0);
  cluster.settle(1_000);
  await rollBack(cluster);
  assert.equal(cluster.state, "schema:2 web:2 web:2");
});

test("it names the lost writes and the uncovered mounts, and asks", async () => {
  const bind = Mount.create({ type: Mount_Type.BIND, source: "/srv/shop", target: "/srv" });
  const mounts = [sized(DATA), sized("shop_files"), local("shop_plain"), NFS, bind];
  const cluster = await after({ mounts }, { mounts });
  cluster.start("other_reader", [{ ...sized("shop_files"), readOnly: true }]);
  const text = await rejects(cluster, ROLLBACK, /no terminal to confirm this: add --yes/);
  for (const line of [
    /lost:\n {2}shop_data: all since 2023-\S+ \(.* ago\)\nThese mounts are not covered/,
    /shop_files: a service outside the stack also uses it/,
    /shop_plain: it is a plain volume/,
    /share: it is shared storage/,
    /\/srv\/shop: it is a bind mount/,
  ])
    assert.match(text, line);
  assert.match((await cluster.tsswarm(`${ROLLBACK} --plan`)).out, /shop_data: all since[^]*Nothing was changed/);
  await rollBack(cluster);
  assert.deepEqual([cluster.schemas.get(DATA), cluster.schemas.get("shop_files")], ["1", "2"]);
});

test("without the release's snapshot, only one from while the target ran will do", async () => {
  const cluster = await after({});
  cluster.takeSnapshot(DATA, { createdAtMs: cluster.releases[0]?.meta.createdAtMs ?? 0 });
  const beforeMs = cluster.nowMs;
  cluster.fault = ({ work }) => (work?.$case === "snapshot" ? "no space" : undefined);
  cluster.settle(1_000);
  await cluster.deploy(2);
  cluster.takeSnapshot(DATA);
  await rejects(cluster, `${ROLLBACK} --yes`, /no volume of stack shop can return[^]*no snapshot from between/);
  cluster.schemas.set(DATA, "1");
  cluster.takeSnapshot(DATA, { createdAtMs: beforeMs });
  cluster.schemas.set(DATA, "2");
  await rollBack(cluster);
  assert.equal(cluster.state, "schema:1 web:1 web:1");
});

test("a deployer rolls back only their own stack, and only volumes with its label", async () => {
  const cluster = await after({}, {});
  await rejects(cluster, `${ROLLBACK} --yes`, /stack shop/, "blog");
  cluster.stacks.set(DATA, "");
  cluster.settle();
  await rejects(cluster, `${ROLLBACK} --yes`, /shop_data: it is not the stack's own/, "shop");
  cluster.stacks.set(DATA, "shop");
  cluster.settle();
  await rollBack(cluster, "", "shop");
  assert.equal(cluster.state, "schema:1 web:1 web:1");
});

test("a deployer cannot take back the data of a protected stack without its name", async () => {
  const cluster = await after({}, {});
  assert.equal((await cluster.tsswarm("stack protect shop")).code, 0);
  await rejects(cluster, `${ROLLBACK} --yes`, /protected[^]*--confirm shop/, "shop");
  assert.equal(cluster.view.volumeRestores.count(), 0);
  await rollBack(cluster);
  assert.equal(cluster.state, "schema:1 web:1 web:1");
});

test("a service run in progress ends before the data returns, and does not start again", async () => {
  const cluster = await after({}, {});
  const { jobId } = await cluster.controlOf().runService(RunServiceRequest.create({ ref: "shop_web" }), LOCAL);
  cluster.until(() => cluster.running(jobId).length > 0);
  await rollBack(cluster);
  assert.deepEqual([cluster.state, cluster.running(jobId)], ["schema:1 web:1 web:1", []]);
});
