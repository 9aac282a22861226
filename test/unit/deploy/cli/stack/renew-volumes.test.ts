// `up --renew-anon-volumes` asks first, applies to one deploy, and is undone only by that deploy's rollback.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { NodeSpec_Availability as Availability } from "../../../../../proto/gen/specs.ts";
import { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { hasEnded, withMeta } from "../../../../../proto/model/service/stack.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { BoundProject } from "./support/bound-project.ts";

const SERVICES = { web: ["/app/node_modules"], plain: {} };
const NODES = ["n1", "n2", "n3"];

function taskOf({ cluster }: BoundProject, key: string): NormalizedTask {
  return cluster.fake.running(cluster.service(`shop_${key}`).id)[0] ?? assert.fail(`${key} is not running`);
}

async function globalProject(t: TestContext): Promise<BoundProject> {
  const project = new BoundProject(t, { web: { volumes: SERVICES.web, deploy: { mode: "global" } } });
  await project.up();
  const { fake } = project.cluster;
  reportAnonymousVolumes(fake, "/app/node_modules");
  const { source } = project.mountsOf("web")[0] ?? assert.fail();
  for (const nodeId of NODES) {
    const copy = VolumeCopy.create({
      id: nodeId,
      name: source.replace("{{.Task.Slot}}", nodeId),
      nodeId,
      stack: "shop",
      hasData: true,
      reported: true,
    });
    fake.commit((tx) => tx.volumes.create(withMeta(copy)));
  }
  return project;
}

test("it asks, replaces only the tasks with anonymous volumes, and a later up changes nothing", async (t) => {
  const project = new BoundProject(t, SERVICES);
  await project.up("-V");
  const before = project.cluster.running();
  const refused = await project.tryUp("-V");
  assert.notEqual(refused.code, 0);
  assert.match(refused.err + refused.out, /shop_web: the data in \/app\/node_modules goes to the trash.*--yes/s);
  assert.deepEqual(project.cluster.running(), before);

  await project.up("--renew-anon-volumes", "--yes");
  const renewed = project.cluster.running();
  const { renewsVolumes, spec } = taskOf(project, "web");
  assert.deepEqual([renewsVolumes, spec.volumeRenewal], [true, project.cluster.deployment.id]);
  assert.deepEqual(renewed["shop_plain"], before["shop_plain"]);
  await project.up();
  assert.deepEqual(project.cluster.running(), renewed);

  project.edit({ ...SERVICES, web: { image: "web:2", volumes: SERVICES.web } });
  await project.up();
  const later = taskOf(project, "web");
  assert.deepEqual([later.renewsVolumes, later.spec.volumeRenewal], [undefined, spec.volumeRenewal]);
});

test("a failed deploy returns to the earlier renewal, and a later service rollback does not", async (t) => {
  const project = new BoundProject(t, SERVICES);
  await project.up();
  project.edit({ ...SERVICES, plain: { image: "sick:2", depends_on: ["web"] } });
  assert.equal((await project.tryUp("-V", "-y")).code, 1);
  assert.equal(taskOf(project, "web").spec.volumeRenewal, undefined);
  project.edit(SERVICES);
  await project.up("-V", "-y");
  const { id } = project.cluster.deployment;
  const { code, err } = await project.run(["service", "rollback", "-d", "shop_web"]);
  assert.equal(code, 0, err);
  assert.equal(project.cluster.service("shop_web").spec.task.volumeRenewal, id);
});

test("however the deploy ends, each node moves the displaced data to the trash", async (t) => {
  const project = await globalProject(t);
  const { cluster } = project;
  const settled: string[] = [];
  const unsubscribe = cluster.fake.store.subscribe(({ events }) => {
    for (const { action, kind, object } of events)
      if (kind === "volumeJob" && action === "create" && object.work?.$case === "settle")
        settled.push(`${object.nodeId} ${object.work.value.renewalId} ${object.work.value.undo}`);
  });
  t.after(unsubscribe);
  const renew = async ({ code, undo }: { code: number; undo: boolean }, ...flags: string[]): Promise<void> => {
    assert.equal((await project.tryUp("-V", "-y", ...flags)).code, code);
    assert.deepEqual(
      settled.splice(0).sort(),
      NODES.map((node) => `${node} ${cluster.deployment.id} ${undo}`),
    );
  };
  const web = { volumes: SERVICES.web, deploy: { mode: "global" } };
  project.edit({ web });
  await renew({ code: 0, undo: false });
  project.edit({ web, plain: { image: "sick:2", depends_on: ["web"] } });
  await renew({ code: 1, undo: true });
  assert.equal((await project.tryUp()).code, 1);
  assert.deepEqual(settled, []);
  await renew({ code: 1, undo: false }, "--no-rollback");
  // The rollback removes the service, so nothing takes the old data back.
  await project.down();
  await renew({ code: 1, undo: false });
});

test("after down, it asks for the volumes that were left", async (t) => {
  const project = new BoundProject(t, SERVICES);
  await project.up();
  await project.down();
  const { code, err, out } = await project.tryUp("-V");
  assert.notEqual(code, 0);
  assert.match(err + out, /node_modules goes to the trash .* even if the deploy fails/);
});

test("after a deploy that was not rolled back, later failures keep its renewal", async (t) => {
  for (const later of ["update", "deploy"]) {
    const project = new BoundProject(t, SERVICES);
    const { cluster } = project;
    const web = { volumes: SERVICES.web, deploy: { update_config: { failure_action: "pause" } } };
    await project.up();
    project.edit({ web: { ...web, image: "sick:2" } });
    assert.equal((await project.tryUp("-V", "-y", "--no-rollback")).code, 1);
    const { id } = cluster.deployment;
    assert.equal(cluster.service("shop_web").spec.task.volumeRenewal, id);
    project.edit({ web: { ...web, image: "sick:3" } });
    if (later === "deploy") await project.tryUp();
    else {
      await project.run(["service", "update", "-d", "--force", "--update-failure-action=rollback", "shop_web"]);
      cluster.until(() => cluster.service("shop_web").spec.task.container.image.startsWith("web:1"));
    }
    assert.equal(cluster.service("shop_web").spec.task.volumeRenewal, id, later);
  }
});

test("it is rejected for a service that gets no task", async (t) => {
  const project = new BoundProject(t, { web: { volumes: SERVICES.web, deploy: { replicas: 0 } } });
  await project.up();
  const { code, err } = await project.tryUp("-V", "-y");
  assert.equal(code, 1);
  assert.match(err, /shop_web.* starts no task/);
});

test("it is rejected for a global service until every node with its data can run it", async (t) => {
  const project = await globalProject(t);
  const { fake } = project.cluster;
  for (const id of NODES) fake.setAvailability(id, Availability.PAUSE);
  for (const [id, reason] of [
    ["n1", /shop_web starts no task in this deploy.*make a node/],
    ["n2", /shop_web starts no task on node \S*[23]/],
    ["n3", /shop_web starts no task on node \S*3/],
  ] as const) {
    const { code, err } = await project.tryUp("-V", "-y");
    assert.equal(code, 1);
    assert.match(err, reason);
    fake.setAvailability(id, Availability.ACTIVE);
  }
  await project.up("-V", "-y");
  assert.equal(taskOf(project, "web").renewsVolumes, true);
});

for (const [lost, reason] of [
  [NODES, /shop_web: no node can run it, so its anonymous volumes cannot be renewed/],
  [["n2"], /shop_web: node \S*2 cannot run it, so its anonymous volumes there cannot be renewed/],
] as const)
  test(`it fails if a global service loses ${lost.join(", ")} after the plan`, async (t) => {
    const project = await globalProject(t);
    const { client, fake } = project.cluster;
    project.control = {
      async *deployStack(...args) {
        const pages = await Array.fromAsync(client.deployStack(...args));
        if (!fake.view.deployments.all().every(hasEnded))
          for (const id of lost) fake.setAvailability(id, Availability.DRAIN, { force: true });
        yield* pages;
      },
    };
    const { code, err } = await project.tryUp("-V", "-y");
    assert.equal(code, 1);
    assert.match(err, reason);
  });

test("after down, it renews the volumes that a global service left", async (t) => {
  const project = await globalProject(t);
  await project.down();
  await project.up("-V", "-y");
  assert.equal(taskOf(project, "web").renewsVolumes, true);
});
