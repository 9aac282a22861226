// `up --renew-anon-volumes` asks first, applies to one deploy, and is undone by a rollback.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { BoundProject } from "./support/bound-project.ts";

const SERVICES = { web: ["/app/node_modules"], plain: {} };

function taskOf({ cluster }: BoundProject, key: string): NormalizedTask {
  return cluster.fake.running(cluster.service(`shop_${key}`).id)[0] ?? assert.fail(`${key} is not running`);
}

test("it asks, replaces only the tasks with anonymous volumes, and a later up changes nothing", async (t) => {
  const project = new BoundProject(t, SERVICES);
  await project.up("-V");
  const before = project.cluster.running();
  const refused = await project.tryUp("-V");
  assert.notEqual(refused.code, 0);
  assert.match(refused.err + refused.out, /shop_web: the data in \/app\/node_modules is deleted.*--yes/s);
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

test("a failed deploy and a service rollback return to the earlier renewal", async (t) => {
  const project = new BoundProject(t, SERVICES);
  await project.up();
  project.edit({ ...SERVICES, plain: { image: "sick:2", depends_on: ["web"] } });
  assert.equal((await project.tryUp("-V", "-y")).code, 1);
  assert.equal(taskOf(project, "web").spec.volumeRenewal, undefined);
  project.edit(SERVICES);
  await project.up("-V", "-y");
  const { code, err } = await project.run(["service", "rollback", "-d", "shop_web"]);
  assert.equal(code, 0, err);
  assert.equal(project.cluster.service("shop_web").spec.task.volumeRenewal, undefined);
});

test("after down, it asks for the volumes that were left", async (t) => {
  const project = new BoundProject(t, SERVICES);
  await project.up();
  await project.down();
  const { code, err, out } = await project.tryUp("-V");
  assert.notEqual(code, 0);
  assert.match(err + out, /node_modules is deleted .* even if the deploy fails/);
});
