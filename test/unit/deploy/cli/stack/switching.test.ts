// Going between `stack deploy` and `up` changes where data is only after a confirmation.

import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CreateServiceRequest, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import type { CommandOutcome } from "../../../../support/cli/run-command.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { BoundProject } from "./support/bound-project.ts";

async function assertAsks(project: BoundProject, command: "tryUp" | "stackDeploy", change: RegExp): Promise<void> {
  const run = async (code: number, ...flags: readonly string[]): Promise<void> => {
    const ran: CommandOutcome = await project[command](...flags);
    assert.equal(ran.code, code, ran.err);
    assert.match(ran.err, change);
  };
  const deployments = project.cluster.fake.view.deployments.all();
  await run(0, "--plan");
  await run(1);
  assert.deepEqual(project.cluster.fake.view.deployments.all(), deployments);
  await run(0, "--yes");
  assert.match((await project[command]()).out, /up to date/);
}

for (const isRemoved of [false, true])
  for (const [bind, there, back] of [
    ["./db:/db", /\/db changes from host path \S+\/db to volume shop_dir.db/, /from volume shop_dir.db to host path/],
    ["${DATA:-/srv/a}:/db", /from host path \/srv\/a to host path \/srv\/b/, /\/srv\/b to host path \/srv\/a/],
  ] as const)
    test(`switching ${bind} asks in both directions${isRemoved ? ", after a removal" : ""}`, async (t) => {
      const project = new BoundProject(t, { db: [bind] }, {});
      await project.stackDeploy();
      writeFileSync(join(project.dir, ".env"), "DATA=/srv/b");
      if (isRemoved) await project.cluster.remove();
      await assertAsks(project, "tryUp", there);
      if (isRemoved) await project.cluster.remove();
      rmSync(join(project.dir, ".env"));
      await assertAsks(project, "stackDeploy", back);
    });

test("up warns against filling a volume from a directory that the stack is writing to", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] }, { "db/a": "" });
  await project.stackDeploy();
  assert.match((await project.tryUp()).err, /may be inconsistent: run "tsswarm stack rm shop" first/);
  await project.cluster.remove();
  assert.doesNotMatch(await project.up("--yes"), /inconsistent/);
});

test("named volumes and absolute paths switch without a question", async (t) => {
  const project = new BoundProject(t, {});
  project.edit({ db: ["db:/db", "/srv/a:/a"] }, "volumes: {db: {}}");
  for (const command of ["stackDeploy", "tryUp", "stackDeploy"] as const)
    assert.equal((await project[command]()).code, 0);
});

test("up asks about a renamed service, a renamed directory and a task's anonymous volume", async (t) => {
  const project = new BoundProject(t, { old: { image: "db:1", volumes: ["./db:/db"] }, cache: ["/cache"] });
  await project.stackDeploy();
  project.edit({ db: ["./db:/db"], cache: ["/cache"] });
  await assertAsks(project, "tryUp", /shop_cache: \/cache gets a new volume.*\n.*shop_db: \/db changes from host path/);
  project.edit({ db: ["./other:/db"] });
  await assertAsks(project, "tryUp", /from volume shop_dir.db to volume shop_dir.other/);
});

test("up asks before a rename, or a failed lookup after down, leaves an image's volume behind", async (t) => {
  const project = new BoundProject(t, { db: [] });
  project.imageVolumes = { paths: ["/db"] };
  assert.match(await project.up(), /\/db is kept in volume shop_anon.db.db.1, also after down/);
  await project.cluster.remove();
  await project.up();
  project.edit({ sql: { image: "db:1" } });
  await assertAsks(project, "tryUp", /from volume shop_anon.db.db.1 to volume shop_anon.sql.db.1/);
  await project.cluster.remove();
  project.imageVolumes = undefined;
  await assertAsks(project, "tryUp", /from volume shop_anon.sql.db.1 to the task's temporary storage/);
});

test("clients that cannot ask are rejected, even long after down", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] });
  const { cluster } = project;
  await project.stackDeploy();
  const { spec: deployed } = cluster.service("shop_db");
  const spec = { ...deployed, task: { ...deployed.task, networks: [] } };
  await project.up("--yes");
  const rejected = { code: "FailedPrecondition", message: /volume shop_dir.db.*"tsswarm up"/ };
  const stack = StackSpec.create({ name: "shop", services: [{ spec }] });
  await assert.rejects(cluster.send(stack), rejected);
  await assert.rejects(cluster.send(stack, { dataChanges: "another change" }), rejected);
  const { id, meta } = cluster.service("shop_db");
  const update = UpdateServiceRequest.create({ id, spec, version: meta.version });
  await assert.rejects(cluster.control.updateService(update, LOCAL), rejected);
  await cluster.remove();
  cluster.fake.nowMs += 30 * 86_400_000;
  cluster.until(() => cluster.fake.view.deployments.count() === 0);
  for (const name of ["shop_db", "shop_renamed"])
    await assert.rejects(
      cluster.control.createService(CreateServiceRequest.create({ spec: { ...spec, name } }), LOCAL),
      rejected,
    );
  await assertAsks(project, "stackDeploy", /does not mount volume shop_dir.db/);
});

for (const path of ["db", "app.db"])
  test(`up asks about the host path of ./${path} after a removal that left no record`, async (t) => {
    const project = new BoundProject(t, { db: [`./${path}:/db`] }, { "app.db": "" });
    const { cluster } = project;
    await project.stackDeploy();
    await cluster.remove();
    cluster.fake.nowMs += 30 * 86_400_000;
    cluster.until(() => cluster.fake.view.deployments.count() === 0);
    await assertAsks(project, "tryUp", /\/db changes from host path \S+db to volume shop_(dir|file)/);
  });

test("a service rollback across the switch says where the data is", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] });
  await project.stackDeploy();
  await project.up("--yes");
  const { id, meta } = project.cluster.service("shop_db");
  const request = UpdateServiceRequest.create({ id, version: meta.version, rollbackTo: 0 });
  const { warnings } = await project.cluster.control.updateService(request, LOCAL);
  assert.match(warnings.join(), /from volume shop_dir.db to host path/);
});
