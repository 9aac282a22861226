// A creation that is undone leaves no anonymous volume to the next service of that name, and deletes no other data.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { NormalizedVolumeCopy } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { skippingClock } from "../../../../support/cli/skipping-clock.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { BoundProject } from "./support/bound-project.ts";

const DB = { volumes: ["named:/named"] };
const FAILING = { image: "crash:1", depends_on: ["db"] };

/** Every image has a VOLUME, and nodes report the volumes of the tasks that they start. */
function open(t: TestContext) {
  const project = new BoundProject(t, {});
  project.imageVolumes = { paths: ["/data"] };
  const { fake } = project.cluster;
  const step = fake.step.bind(fake);
  fake.step = () => {
    fake.commit((tx) => {
      for (const copy of tx.volumes.all()) if (!copy.reported) tx.volumes.update({ ...copy, reported: true });
    });
    return step();
  };
  const namesOf = (isWanted: (copy: NormalizedVolumeCopy) => boolean): readonly string[] =>
    fake.view.volumes
      .all()
      .filter(isWanted)
      .map(({ name }) => name.replace(/\.data\..*/, ""))
      .sort();
  const deleted = (): readonly string[] => namesOf(({ name }) => fake.view.volumeJobs.byVolume(name).length > 0);
  const homes = (): readonly string[] => namesOf(({ homeOf }) => homeOf.length > 0);
  return { project, deleted, homes };
}

test("service create deletes the anonymous volume of a service that it gives up", async (t) => {
  const { deleted, project } = open(t);
  const { cluster, imageVolumes: volumes } = project;
  const startMs = cluster.fake.nowMs;
  const { err } = await runCommand(["service", "create", "--name", "db", "crash:1"], {
    control: cluster.client,
    local: { resolveImage: () => Promise.resolve({ digest: "", platforms: [], warning: "", volumes }) },
    clock: skippingClock((nowMs) => cluster.until(() => cluster.fake.nowMs >= startMs + nowMs)),
    now: () => cluster.fake.nowMs,
  });
  cluster.fake.settle();
  assert.match(err, /Service db was removed/);
  assert.deepEqual(deleted(), ["db_anon"]);
});

test("a create that is undone deletes its anonymous volume, unless that is older or the service was updated", async (t) => {
  const { deleted, homes, project } = open(t);
  const { control, fake } = project.cluster;
  const start = async (name: string): Promise<void> => {
    fake.nowMs += 1_000;
    assert.equal((await project.run(["service", "create", "-d", "--name", name, "db:1"])).code, 0);
    fake.settle();
  };
  await start("older");
  await control.removeService({ ref: "older" }, LOCAL);
  for (const name of ["older", "updated", "fresh"]) await start(name);
  await project.run(["service", "update", "-d", "--label-add", "a=b", "updated"]);
  for (const ref of ["older", "updated", "fresh"]) await control.removeService({ ref, undoesCreate: true }, LOCAL);
  fake.settle();
  assert.deepEqual([deleted(), homes()], [["fresh_anon"], ["older_anon", "updated_anon"]]);
  await start("fresh");
  assert.deepEqual([fake.running(project.cluster.service("fresh").id).length, deleted()], [1, ["fresh_anon"]]);
  assert.equal(fake.view.volumes.all().filter(({ name }) => name.startsWith("fresh")).length, 2);
});

test("a create that is undone after hours, as by a client that was suspended, deletes nothing", async (t) => {
  const { deleted, homes, project } = open(t);
  const { control, fake } = project.cluster;
  await project.run(["service", "create", "-d", "--name", "db", "db:1"]);
  fake.settle();
  fake.nowMs += 7_200_000;
  await control.removeService({ ref: "db", undoesCreate: true }, LOCAL);
  fake.settle();
  assert.deepEqual([deleted(), homes()], [[], ["db_anon"]]);
});

for (const [command, db, app] of [
  ["tryUp", "shop_anon.db", "shop_anon.app"],
  ["stackDeploy", "shop_db_anon", "shop_app_anon"],
] as const) {
  const deploy = async (project: BoundProject, services: Readonly<Record<string, object>>): Promise<number> => {
    project.cluster.fake.nowMs += 1_000;
    project.edit(services, "volumes: { named: {} }");
    return (await project[command]()).code;
  };

  test(`a first deploy that is rolled back deletes only the anonymous volumes of what never worked: ${command}`, async (t) => {
    const { deleted, homes, project } = open(t);
    assert.equal(await deploy(project, { db: DB, app: FAILING }), 1);
    assert.deepEqual([deleted(), homes()], [[app], [db, "shop_named"]]);
  });

  test(`a volume that existed before the failed deploy stays: ${command}`, async (t) => {
    const { deleted, homes, project } = open(t);
    assert.equal(await deploy(project, { db: {} }), 0);
    await project.cluster.remove();
    assert.equal(await deploy(project, { db: {}, app: FAILING }), 1);
    assert.deepEqual([deleted(), homes()], [[app], [db]]);
  });

  test(`a new service that an existing one may have used keeps its volume: ${command}`, async (t) => {
    const { deleted, homes, project } = open(t);
    assert.equal(await deploy(project, { web: {} }), 0);
    assert.equal(await deploy(project, { web: {}, db: {}, app: FAILING }), 1);
    assert.deepEqual(deleted(), [app]);
    assert.ok(homes().includes(db));
  });

  test(`a first deploy that fails after hours deletes nothing: ${command}`, async (t) => {
    const { deleted, homes, project } = open(t);
    project.edit({ db: {}, app: { image: "stuck:1" } });
    const { cluster } = project;
    const { fate } = cluster.fake;
    let lostMs = 7_200_000;
    cluster.fake.fate = (task) => {
      if (task.status.state === TaskState.RUNNING) [cluster.fake.nowMs, lostMs] = [cluster.fake.nowMs + lostMs, 0];
      return fate(task);
    };
    assert.equal((await project[command]()).code, 1);
    assert.deepEqual([deleted(), homes().includes(db)], [[], true]);
  });

  test(`a new service that was in use before it began to fail keeps its volume: ${command}`, async (t) => {
    const { deleted, homes, project } = open(t);
    assert.equal(await deploy(project, { web: {} }), 0);
    const { fake } = project.cluster;
    const { fate } = fake;
    const failsAtMs = fake.nowMs + 120_000;
    fake.fate = (task) =>
      task.serviceName === "shop_db" && task.status.state === TaskState.RUNNING && fake.nowMs >= failsAtMs
        ? TaskState.FAILED
        : fate(task);
    assert.equal(await deploy(project, { web: {}, db: {}, app: { image: "stuck:1" } }), 1);
    assert.deepEqual([deleted().includes(db), homes().includes(db)], [false, true]);
  });

  test(`a deploy is not the first if the stack has services that its file lacks: ${command}`, async (t) => {
    const { deleted, homes, project } = open(t);
    assert.equal(await deploy(project, { web: {} }), 0);
    assert.equal(await deploy(project, { db: {}, app: FAILING }), 1);
    assert.deepEqual([deleted(), homes().includes(db)], [[app], true]);
  });
}
