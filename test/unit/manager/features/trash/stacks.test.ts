// Restores stacks that have scripts, replicated volumes, routes and schedules, after `down -v`.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { findService } from "../../../../../manager/lifecycle/services/services.ts";
import { resourcesOf } from "../../../../../manager/mechanisms/routing/resources.ts";
import { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { routesOf } from "../../../../../proto/model/routes/routes.ts";
import { parseRoute } from "../../../../../proto/model/routes/text.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import { Calls } from "./support/calls.ts";
import { DEPLOYER, UndoCluster } from "./support/undo-cluster.ts";

const HOUR_MS = 3_600_000;
const DB = { image: "db:1", volumes: ["data:/data"] };
const VOLUMES = { data: { driver_opts: { size: "1G", replicas: "2" } }, uploads: {} };

class Shop extends Calls {
  /** The names of the services whose tasks have run to their end, in that order. */
  readonly runs: string[] = [];

  static async open(t: TestContext, as: CallContext = LOCAL): Promise<Shop> {
    const cluster = await UndoCluster.open(t);
    cluster.prepare();
    const opened = new Shop(cluster, "shop", as);
    cluster.fate = ({ serviceName, spec, status }: NormalizedTask) => {
      if (spec.container.image !== "once:1" || status.state !== TaskState.RUNNING) return undefined;
      opened.runs.push(serviceName);
      return TaskState.COMPLETE;
    };
    return opened;
  }

  async compose(services: object, more: object = {}): Promise<void> {
    const file = JSON.stringify({ services, volumes: VOLUMES, ...more });
    const texts = { "compose.yml": file, users: passwordFile("one") };
    await this.deploy(shop(texts, { isUp: true }).spec, {});
  }

  async write(content: string): Promise<void> {
    for (const { copy, nodeId } of this.cluster.activeCopies()) this.cluster.disks.on(nodeId).use({ ...copy, content });
    await this.cluster.pass(60_000);
  }

  async down(): Promise<void> {
    await this.removeStack();
    for (const name of this.volumes) await this.removeVolume(name);
    assert.deepEqual([this.services, this.volumes], [[], []]);
  }

  /** Like the CLI, it checks the deploy before it restores the volumes. */
  async restore(): Promise<void> {
    const { id } = (await this.trashRows()).find(({ kind }) => kind === "stack") ?? assert.fail("no stack is trashed");
    const [stack, options] = await this.export({ trashItemId: id });
    await collectPages(this.cluster.api.deployStack(stackMessages(stack, { ...options, dryRun: true }), this.as));
    await this.restoreTrash({ ref: id, beginsStack: true });
    await this.deploy(stack, options);
    await this.cluster.pass(60_000);
  }

  async purge(name: string): Promise<void> {
    const itemIds = (await this.trashRows()).flatMap((row) => (row.name === name ? row.itemIds : []));
    assert.notDeepEqual(itemIds, []);
    await this.cluster.complete(this.cluster.api.purgeTrash({ itemIds }, LOCAL));
  }
}

const SCRIPTS = {
  db: DB,
  migrate: { image: "once:1", restart: "no", depends_on: ["db"] },
  seed: { image: "once:1", volumes: ["data:/data"], depends_on: ["db"] },
  tune: { image: "once:1", restart: "no", deploy: { mode: "global" } },
  web: {
    image: "web:1",
    volumes: ["uploads:/uploads"],
    depends_on: { migrate: { condition: "service_completed_successfully" }, seed: { condition: "service_started" } },
  },
};

for (const [user, as] of Object.entries({ "an admin": LOCAL, "a deployer": DEPLOYER }))
  test(`completed jobs and scripts stay completed when ${user} restores the stack, until they change`, async (t) => {
    const stack = await Shop.open(t, as);
    await stack.compose(SCRIPTS);
    assert.equal(stack.runs.splice(0).length, 5);
    for (const _ of [1, 2]) {
      await stack.down();
      stack.cluster.newLeader();
      await stack.restore();
    }
    await stack.compose(SCRIPTS);
    assert.deepEqual(stack.runs, []);
    await stack.compose({ ...SCRIPTS, seed: { ...SCRIPTS.seed, command: "again" } });
    assert.deepEqual(stack.runs, ["shop_seed"]);
  });

test("they run again only if all volumes are lost", async (t) => {
  const stack = await Shop.open(t);
  await stack.compose(SCRIPTS);
  const first = stack.runs.splice(0).sort();
  await stack.down();
  await stack.purge("shop_uploads");
  await stack.restore();
  assert.deepEqual(stack.runs, []);
  await stack.down();
  for (const name of ["shop_uploads", "shop_data"]) await stack.purge(name);
  await stack.restore();
  assert.deepEqual(stack.runs.sort(), first);
});

test("a restored volume gets a replica again, and fails over with the later writes", async (t) => {
  const stack = await Shop.open(t, DEPLOYER);
  const { cluster } = stack;
  const active = () => cluster.activeCopies().map(({ copy }) => copy.content);
  await stack.compose({ db: DB });
  await stack.write("rows");
  await stack.down();
  await stack.restore();
  assert.deepEqual(active(), ["rows"]);
  assert.match(cluster.states("shop_data").join(), /^(?=.*active)(?=.*replica)[^,]+,[^,]+$/);

  await stack.write("more rows");
  const homeId = cluster.activeCopies()[0]?.nodeId ?? "";
  cluster.lose(homeId);
  const request = { name: "shop_data", nodeRef: "", force: true, dryRun: false };
  await cluster.complete(cluster.api.failoverVolume(request, LOCAL));
  await cluster.pass(60_000);
  const { nodeId } = cluster.first(findService(cluster.view, "shop_db").id);
  assert.notEqual(nodeId, homeId);
  assert.equal(cluster.disks.on(nodeId).current("shop_data").content, "more rows");
});

test("routes return with their passwords and maintenance mode, unless another service has taken them", async (t) => {
  const stack = await Shop.open(t);
  const { cluster } = stack;
  const web = { ...DB, "x-tsswarm": { routes: "a.test:80,tls=internal,basic-auth=users" } };
  const state = () => {
    const { maintenance, spec } = findService(cluster.view, "shop_web");
    const passwords = routesOf(spec).map((route) => resourcesOf(cluster.view, route)?.htpasswd);
    return { maintenance, passwords, routes: spec.routes, hosts: cluster.view.certificates.all().map((c) => c.host) };
  };
  await stack.compose({ web }, { secrets: { users: { file: "./users" } } });
  await cluster.api.setRouteMaintenance({ ref: "a.test", enabled: true }, LOCAL);
  const before = state();
  assert.deepEqual([before.passwords, before.hosts], [[passwordFile("one")], ["a.test"]]);
  const spec = {
    name: "other",
    task: { container: { image: "web:1" } },
    routes: { routes: [parseRoute("a.test:80")] },
  };
  await stack.down();
  await cluster.complete(cluster.api.createService({ spec: ServiceSpec.fromPartial(spec) }, LOCAL));
  await assert.rejects(stack.restore(), /route a\.test is already in use/);
  await stack.removeService("other");
  await stack.restore();
  assert.deepEqual(state(), before);
});

test("schedules resume without catching up, and backups begin a new series, as after any restore", async (t) => {
  const stack = await Shop.open(t, DEPLOYER);
  const { cluster } = stack;
  const backup = { destination: "disk", schedule: "0 * * * *", keep: { last: 3 } };
  const volumes = { data: { ...VOLUMES.data, "x-tsswarm": { backup } } };
  const report = { image: "once:1", deploy: { mode: "replicated-job" }, "x-tsswarm": { schedule: "0 * * * *" } };
  const listed = (): readonly string[] => cluster.listed.map(({ id }) => id);
  await cluster.wait(HOUR_MS - (cluster.nowMs % HOUR_MS) + 60_000);
  await stack.compose({ db: DB, report }, { volumes });
  await cluster.wait(3 * HOUR_MS);
  const [runs, earlier] = [stack.runs.length, listed()];
  assert.ok(runs > 0);
  assert.equal(earlier.length, 3);
  await stack.down();
  await cluster.wait(2 * HOUR_MS);
  await stack.restore();
  assert.deepEqual([stack.runs.length, listed()], [runs, earlier]);
  await cluster.wait(HOUR_MS);
  assert.equal(stack.runs.length, runs + 1);
  assert.equal(listed().length, 4);
  await cluster.wait(3 * HOUR_MS);
  assert.deepEqual([listed().length, listed().slice(0, 3)], [6, earlier]);
});
