// Sending files is a part of the deployment: each task sees the files of its own release, and a rollback restores them.

import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { NodeSpec_Availability as Availability } from "../../../../../proto/gen/specs.ts";
import { DeploymentState, hasEnded } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { BoundProject } from "./support/bound-project.ts";

const SITE = "shop_dir.site";
const volumes = ["./site:/site"];
const AFTER_MIGRATION = { migrate: { condition: "service_completed_successfully" } };

/** Writes a release, whose number is in the file `release` and in the tags of its images. */
function release(project: BoundProject, number: number, images: Readonly<Record<string, string>> = {}): void {
  const { migrate = "once", web = "web" } = images;
  project.write({ "site/release": String(number), [`site/${number}.sql`]: "" });
  project.edit({
    migrate: { image: `${migrate}:${number}`, volumes },
    web: { image: `${web}:${number}`, volumes, depends_on: AFTER_MIGRATION, deploy: { replicas: 2 } },
    worker: { image: `worker:${number}`, volumes, depends_on: ["web"] },
  });
}

/** Deploys release 1. From then on, the test fails if a task runs while the volume has another release's files. */
async function deployed(t: TestContext): Promise<BoundProject> {
  const project = new BoundProject(t, {});
  release(project, 1);
  project.disk.onStart = () => {
    const tasks = project.cluster.fake.view.tasks.all();
    const running = tasks.filter(({ status }) => [TaskState.STARTING, TaskState.RUNNING].includes(status.state));
    const tags = running.map(({ spec }) => spec.container.image.split(":")[1]);
    assert.deepEqual([...new Set(tags)], [project.filesIn(SITE)["release"]]);
  };
  await project.up();
  project.serviceWrites(SITE, { upload: "photo" });
  return project;
}

const FIRST = { "1.sql": "", release: "1", upload: "photo" };
const counts = ({ cluster }: BoundProject): unknown =>
  Object.values(cluster.running())
    .map(({ length }) => length)
    .sort();

test("old tasks stop before the files change, and wait for their own update", async (t) => {
  const project = await deployed(t);
  release(project, 2);
  await project.up();
  assert.deepEqual([project.filesIn(SITE), counts(project)], [{ ...FIRST, "2.sql": "", release: "2" }, [0, 1, 2]]);
  const { code, err } = await project.run(["service", "rollback", "shop_web"]);
  assert.match(err, /had other files in \.\/site: run "tsswarm rollback" for the whole stack/);
  assert.equal(code, 1);
});

for (const flags of [[], ["--replace=site", "--yes"]])
  for (const images of [{ migrate: "crash" }, { web: "crash" }] as Record<string, string>[])
    test(`a rollback restores the files: ${JSON.stringify(images)} ${flags.join(" ")}`, async (t) => {
      const project = await deployed(t);
      release(project, 2, images);
      rmSync(`${project.dir}/site/1.sql`);
      assert.equal((await project.tryUp(...flags)).code, 1);
      assert.equal(project.cluster.deployment.state, DeploymentState.ROLLED_BACK, project.cluster.deployment.reason);
      assert.deepEqual([project.filesIn(SITE), counts(project)], [FIRST, [0, 1, 2]]);
      release(project, 2);
      await project.up();
      assert.deepEqual(project.filesIn(SITE), { "2.sql": "", release: "2", upload: "photo" });
      assert.deepEqual(project.cluster.fake.view.volumeJobs.all(), []);
    });

test("a replacement is undone although the stack was down, and deletes the old data once it succeeds", async (t) => {
  const project = await deployed(t);
  await project.down();
  release(project, 2, { web: "crash" });
  assert.equal((await project.tryUp("--replace=site", "--yes")).code, 1);
  assert.deepEqual(project.filesIn(SITE), FIRST);
  release(project, 2);
  await project.up("--replace=site", "--yes");
  assert.deepEqual(project.filesIn(SITE), { "1.sql": "", "2.sql": "", release: "2" });
  assert.deepEqual(
    readdirSync(`${project.disk.dirOf(SITE)}/..`).filter((name) => name.startsWith("chang")),
    [],
  );
});

test("tasks of two releases that are waiting for a node do not start together", async (t) => {
  const project = await deployed(t);
  const { fake } = project.cluster;
  const setAll = (availability: Availability): void => {
    for (const { id } of fake.view.nodes.all()) fake.setAvailability(id, availability, { force: true });
  };
  const advance = async (): Promise<void> => {
    for (let round = 0; round < 30; round += 1) {
      if (!fake.run() && !fake.step()) fake.nowMs += 200;
      await project.disk.follow(fake);
    }
  };
  setAll(Availability.DRAIN);
  await advance();
  release(project, 2);
  const { deployStack } = project.cluster.client;
  project.control = {
    async *deployStack(requests, options) {
      yield* deployStack(requests, options);
      if (fake.view.deployments.all().every(hasEnded)) return;
      await advance();
      setAll(Availability.ACTIVE);
    },
  };
  await project.up();
  assert.deepEqual([project.filesIn(SITE), counts(project)], [{ ...FIRST, "2.sql": "", release: "2" }, [0, 1, 2]]);
});

test("a write between the comparison and the restart fails the deploy, and is not lost", async (t) => {
  const project = await deployed(t);
  release(project, 2);
  const { deployStack } = project.cluster.client;
  project.control = {
    deployStack(requests, options) {
      if (project.uploads.size > 1) project.serviceWrites(SITE, { "2.sql": "theirs" });
      return deployStack(requests, options);
    },
  };
  const { code, err } = await project.tryUp();
  assert.match(err, /a service has changed 2\.sql too/);
  assert.deepEqual([code, project.filesIn(SITE), counts(project)], [1, { ...FIRST, "2.sql": "theirs" }, [0, 1, 2]]);
});

test("a rollback keeps what the failed release wrote", async (t) => {
  const project = await deployed(t);
  release(project, 2, { web: "crash" });
  project.disk.onStart = () => project.serviceWrites(SITE, { "2.sql": "theirs" });
  assert.equal((await project.tryUp()).code, 1);
  assert.deepEqual(project.filesIn(SITE), { ...FIRST, "2.sql": "theirs" });
});

test("a service without replicas gets the latest edits when it starts", async (t) => {
  const project = new BoundProject(t, { web: volumes }, { "site/a": "1" });
  await project.up();
  project.edit({ web: { volumes, deploy: { replicas: 0 } } });
  project.write({ "site/a": "2", "site/b": "" });
  await project.up();
  assert.match(await project.up(), /up to date/);
  project.write({ "site/a": "1" });
  rmSync(`${project.dir}/site/b`);
  await project.up();
  project.edit({ web: volumes });
  await project.up();
  assert.deepEqual(project.filesIn(SITE), { a: "1" });
});

test("a volume without a list gets it from its seed", async (t) => {
  const project = await deployed(t);
  const dir = `${project.disk.dirOf(SITE)}/..`;
  for (const name of readdirSync(dir).filter((each) => each.startsWith("image-files"))) rmSync(`${dir}/${name}`);
  release(project, 2);
  await project.up();
  assert.deepEqual(project.filesIn(SITE), { ...FIRST, "2.sql": "", release: "2" });
  await project.down();
  for (const name of readdirSync(dir).filter((each) => each.startsWith("image-files"))) rmSync(`${dir}/${name}`);
  release(project, 3);
  assert.match((await project.tryUp()).err, /changed both here .*\(release\)/);
  await project.up("--replace=site/release", "--keep=site/upload", "--yes");
  assert.deepEqual(project.filesIn(SITE), { ...FIRST, "2.sql": "", "3.sql": "", release: "3" });
});

test("a rollback deletes no file that was there before the deploy", async (t) => {
  const project = await deployed(t);
  release(project, 2, { web: "crash" });
  project.write({ "site/upload": "photo" });
  assert.equal((await project.tryUp()).code, 1);
  assert.deepEqual(project.filesIn(SITE), FIRST);
});

test("a rollback that cannot restore one edited file restores none, and says so", async (t) => {
  const project = new BoundProject(t, { db: volumes }, { "site/control": "1", "site/table": "1" });
  await project.up();
  project.edit({ db: { image: "crash:2", volumes } });
  project.write({ "site/control": "2", "site/table": "2" });
  project.disk.onStart = ({ spec }) => {
    if (spec.container.image === "crash:2") project.serviceWrites(SITE, { control: "2+" });
  };
  assert.match((await project.tryUp()).err, /failed to roll back .* keeps the edits of \.\/site, because .* control/);
  assert.deepEqual(project.filesIn(SITE), { control: "2+", table: "2" });
});

test("a service of a disabled profile does not run while the deploy may yet undo the files", async (t) => {
  const project = new BoundProject(t, { web: volumes, tool: { volumes, profiles: ["tools"] } }, { "site/a": "1" });
  await project.up("--profile=tools");
  const seen = new Set<string | undefined>();
  project.disk.onStart = ({ serviceName }) => {
    if (serviceName === "shop_tool") seen.add(project.filesIn(SITE)["a"]);
  };
  project.edit({ web: { image: "crash:2", volumes }, tool: { volumes, profiles: ["tools"] } });
  project.write({ "site/a": "2" });
  assert.match((await project.tryUp("--profile=", "--yes")).err, /stack shop was rolled back/);
  assert.deepEqual([...seen], ["1"]);
});

test("a replacement that no task has applied is not dropped by a later edit", async (t) => {
  const project = new BoundProject(t, { web: volumes }, { "site/a": "1" });
  await project.up();
  project.serviceWrites(SITE, { old: "" });
  project.edit({ web: { volumes, deploy: { replicas: 0 } } });
  await project.up("--replace=site", "--yes");
  project.edit({ web: volumes });
  project.write({ "site/a": "2" });
  assert.match((await project.tryUp()).err, /--replace in \.\/site has yet to take effect/);
  await project.up("--replace=site", "--yes");
  assert.deepEqual(project.filesIn(SITE), { a: "2" });
});
