// A stack's kept anonymous volumes, when its services are removed, renamed or scaled.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CreateServiceRequest } from "../../../../../proto/gen/control.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { BoundProject } from "./support/bound-project.ts";

/** Only the image of `db` has a VOLUME, and only its node knows that. */
async function deployed(t: TestContext) {
  const project = new BoundProject(t, { db: {} });
  project.imageVolumes = undefined;
  const deploy = async (services: Readonly<Record<string, object>>, ...flags: readonly string[]): Promise<string> => {
    project.edit(services, "volumes: { data: {} }");
    const { code, err, out } = await project.stackDeploy(...flags);
    return `${code} ${err}${out}`;
  };
  await deploy({ db: {} });
  reportAnonymousVolumes(project.cluster.fake, "/data");
  const { cluster } = project;
  const { spec } = cluster.service("shop_db");
  const removeAsDocker = async (): Promise<void> => {
    await cluster.control.removeService({ ref: "shop_db" }, LOCAL);
    cluster.fake.settle();
  };
  const createAsDocker = (name: string) =>
    cluster.control.createService(
      CreateServiceRequest.create({ spec: { ...spec, name, task: { ...spec.task, networks: [] } } }),
      LOCAL,
    );
  return { project, deploy, mounts: project.mounts("db"), removeAsDocker, createAsDocker };
}

test("a service finds its data after --prune, a deploy without it, and Docker's stack rm", async (t) => {
  const { createAsDocker, deploy, mounts, project, removeAsDocker } = await deployed(t);
  const returns = async (): Promise<void> => {
    assert.match(await deploy({ db: {} }), /^0 .*shop_db: \/data has the data of the earlier service.*volume rm/s);
    assert.deepEqual(project.mounts("db"), mounts);
  };
  assert.match(await deploy({ web: {} }, "--prune"), /^0/);
  await returns();
  await project.cluster.remove();
  assert.match(await deploy({ web: {} }), /^0/);
  await returns();
  await removeAsDocker();
  await returns();
  await removeAsDocker();
  await createAsDocker("shop_db");
  assert.deepEqual(project.mounts("db"), mounts);
});

for (const isPruned of [false, true])
  test(`a deploy asks before a rename or a mount leaves the data behind (pruned earlier: ${isPruned})`, async (t) => {
    const { deploy, mounts, project } = await deployed(t);
    if (isPruned) await deploy({ web: {} }, "--prune");
    const name = mounts.join().replace("{{.Task.Slot}}:/data", "1");
    assert.match(await deploy({ db: ["data:/data"] }), new RegExp(`^1 .*volume ${name}`, "s"));
    const sql = { image: "db:2" };
    const asked = new RegExp(`^1 .*shop_sql: /data starts without the data of service shop_db.*${name}`, "s");
    assert.match(await deploy({ sql }, "--prune"), asked);
    project.edit({ sql: { ...sql, volumes: ["old:/data"] } }, `volumes: { old: { name: ${name} } }`);
    const { code, err } = await project.stackDeploy("--prune");
    assert.equal(code, 0, err);
  });

test("Docker's API can add a second service of the same image, but not rename one", async (t) => {
  const { createAsDocker, removeAsDocker } = await deployed(t);
  await createAsDocker("shop_second");
  await removeAsDocker();
  await assert.rejects(createAsDocker("shop_sql"), /without the data of service shop_db.*"tsswarm stack deploy"/);
});

test("a kept volume does not hide from Docker's API that a writer was renamed", async (t) => {
  const project = new BoundProject(t, {});
  const imageVolumes = { paths: ["/cache"] };
  project.imageVolumes = imageVolumes;
  project.edit({ db: ["data:/data"] }, "volumes: { data: {} }");
  await project.stackDeploy();
  const spec = { ...project.cluster.service("shop_db").spec, name: "shop_sql" };
  await assert.rejects(project.cluster.control.createService({ spec, imageVolumes }, LOCAL), /deploy with --prune/);
});

for (const command of ["tryUp", "stackDeploy"] as const)
  test(`scaling needs a choice, even before a task has reported its volume: ${command}`, async (t) => {
    const project = new BoundProject(t, { db: {} });
    project.imageVolumes = { paths: ["/data"] };
    assert.equal((await project[command]()).code, 0);
    const mounts = project.mounts("db");
    project.edit({ db: { deploy: { replicas: 3 } } });
    const { code, err } = await project[command]();
    assert.match(`${code} ${err}`, /^1 .*keeps data in \/data.*x-tsswarm.anonymous_volumes/s);
    project.edit({ db: { deploy: { replicas: 3 }, "x-tsswarm": { anonymous_volumes: "keep" } } });
    assert.equal((await project[command]()).code, 0);
    assert.deepEqual(project.mounts("db"), mounts);
  });

for (const command of ["tryUp", "stackDeploy"] as const)
  test(`several replicas return from 0 as they were, and from 1 with its data: ${command}`, async (t) => {
    const project = new BoundProject(t, {});
    project.imageVolumes = { paths: ["/data"] };
    const scale = async (replicas: number, ...flags: readonly string[]): Promise<readonly string[]> => {
      project.edit({ web: { deploy: { replicas } } });
      const { code, err } = await project[command](...flags);
      assert.equal(code, 0, err);
      reportAnonymousVolumes(project.cluster.fake, "/data");
      return project.mounts("web");
    };
    for (const replicas of [2, 0, 2]) assert.deepEqual(await scale(replicas), []);
    const kept = await scale(1, "--yes");
    assert.equal(kept.length, 1);
    for (const replicas of [0, 2]) assert.deepEqual(await scale(replicas), kept);
  });
