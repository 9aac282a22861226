// If a node does not know what was sent, `up` neither misses a deletion nor deletes what a service wrote.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const [SITE, ROOT] = ["shop_dir.site", "shop_dir._x2e_"];
const volumes = ["./site:/site"];
const FILES = { "site/page": "1", "site/old": "1" };
const WRITTEN = { "uploads/1": "photo", "uploads/2": "photo" };

/** The stack is down, so no service has the seed from which the node could restore the list. */
async function loseList(project: BoundProject, volume: string): Promise<void> {
  await project.up();
  await project.down();
  removeList(project, volume);
}

function removeList(project: BoundProject, volume: string): void {
  const dir = `${project.disk.dirOf(volume)}/..`;
  for (const name of readdirSync(dir).filter((each) => each.startsWith("image-files"))) rmSync(`${dir}/${name}`);
}

async function unlisted(t: TestContext, files: Readonly<Record<string, string>> = FILES): Promise<BoundProject> {
  const project = new BoundProject(t, { web: volumes }, files);
  await loseList(project, SITE);
  project.serviceWrites(SITE, WRITTEN);
  return project;
}

async function refusal(project: BoundProject, ...flags: readonly string[]): Promise<string> {
  const { code, err } = await project.tryUp(...flags);
  assert.equal(code, 1, err);
  return err;
}

test("a possible deletion stops up before any effect, and is asked about once", async (t) => {
  const project = await unlisted(t);
  rmSync(`${project.dir}/site/old`);
  for (const flags of [[], ["--yes"]])
    assert.match(await refusal(project, ...flags), /nothing was changed:\n.*\.\/site lacks .*\(old, uploads\).*--keep/);
  assert.match(await refusal(project, "--keep=site/uploads"), /lacks .*\(old\)/);
  assert.deepEqual([project.filesIn(SITE), project.uploads.size], [{ ...WRITTEN, old: "1", page: "1" }, 1]);
  assert.match(
    await refusal(project, "--keep=site/uploads", "--replace=site/old"),
    /Replacing \.\/site\/old moves .* to the trash/,
  );
  await project.up("--keep=site/uploads", "--replace=site/old", "--yes");
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, page: "1" });
  assert.match(await project.up("--keep=site/uploads"), /up to date/);
  project.serviceWrites(SITE, { cache: "" });
  project.write({ "site/new": "2", "site/uploads/logo": "2" });
  rmSync(`${project.dir}/site/page`);
  await project.up();
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, cache: "", new: "2", "uploads/logo": "2" });
});

test("--keep for the bind keeps them all, and the next deploy names them and sends the edits", async (t) => {
  const project = await unlisted(t);
  rmSync(`${project.dir}/site/old`);
  project.write({ "site/new": "2" });
  await project.up("--keep=site");
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, old: "1", page: "1" });
  assert.match(await project.up(), /only the cluster has are kept.*: old, uploads$/m);
  rmSync(`${project.dir}/site/page`);
  assert.doesNotMatch(await project.up(), /kept/);
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, new: "2", old: "1" });
});

test("an unchanged, absent or empty directory needs no answer", async (t) => {
  const project = await unlisted(t);
  await project.up();
  rmSync(`${project.dir}/site`, { recursive: true });
  await project.up();
  project.write({ "site/.gitkeep": "" });
  await project.up();
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, old: "1", page: "1" });
});

test("new files alone need no answer, whether the directory began with files or missing", async (t) => {
  for (const files of [{ "site/.gitkeep": "" }, {}]) {
    const project = await unlisted(t, files);
    project.write({ "site/new/a": "2", "site/uploads/3": "laptop" });
    await project.up();
    const { ".gitkeep": _placeholder, ...rest } = project.filesIn(SITE);
    assert.deepEqual(rest, { ...WRITTEN, "new/a": "2", "uploads/3": "laptop" });
  }
});

test("files that Git ignores need no answer", async (t) => {
  const project = await unlisted(t, { ...FILES, ".gitignore": "uploads/\n*.log\n" });
  execFileSync("git", ["init"], { cwd: project.dir, stdio: "pipe" });
  project.serviceWrites(SITE, { "logs/a.log": "" });
  rmSync(`${project.dir}/site/old`);
  assert.match(await refusal(project), /lacks .*\(old\)/);
  await project.up("--replace=site/old", "--yes");
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, "logs/a.log": "", page: "1" });
});

test("a rollback brings the question back with the files", async (t) => {
  const project = await unlisted(t);
  await project.up();
  rmSync(`${project.dir}/site/old`);
  project.edit({ web: { image: "crash:2", volumes } });
  assert.match(await refusal(project, "--keep=site/uploads", "--replace=site/old", "--yes"), /rolled back/);
  assert.deepEqual(project.filesIn(SITE), { ...WRITTEN, old: "1", page: "1" });
  project.edit({ web: volumes });
  assert.match(await refusal(project), /lacks .*\(old\b/);
});

test("a bind that the checkout lacked is asked about when it is first compared", async (t) => {
  const services = { web: [".:/code"], assets: ["./data/assets:/assets"] };
  const project = new BoundProject(t, services, { main: "1", "data/assets/a": "1", "data/assets/b": "1" });
  await loseList(project, ROOT);
  rmSync(`${project.dir}/data`, { recursive: true });
  project.write({ main: "2" });
  await project.up("--replace=main", "--yes");
  project.write({ "data/assets/a": "1" });
  assert.match(await refusal(project), /\.\/data\/assets lacks .*\(data\/assets\/b\)/);
  await project.up("--replace=data/assets/b", "--yes");
  const { "compose.yml": _file, ...rest } = project.filesIn(ROOT);
  assert.deepEqual(rest, { "data/assets/a": "1", main: "2" });
});

test("a copy without a list that was not compared starts no task on a deleted file, until the next up", async (t) => {
  const project = new BoundProject(t, { web: volumes }, FILES);
  await project.up();
  // Without replicas, the change reaches the copy later, as it does on a node that is down.
  project.edit({ web: { volumes, deploy: { replicas: 0 } } });
  rmSync(`${project.dir}/site/old`);
  await project.up();
  removeList(project, SITE);
  await project.run(["service", "scale", "--detach", "shop_web=1"]);
  const { fake } = project.cluster;
  const errors = (): string =>
    fake.view.tasks
      .all()
      .map(({ status }) => status.error)
      .join();
  for (let round = 0; round < 50 && !errors().includes("no record"); round += 1) {
    if (!fake.run()) fake.step();
    await project.disk.follow(fake);
  }
  assert.match(errors(), /no record of what was sent: run "tsswarm up" again/);
  project.edit({ web: volumes });
  assert.match(await refusal(project), /lacks .*\(old\)/);
  await project.up("--replace=site/old", "--yes");
  assert.deepEqual(project.filesIn(SITE), { page: "1" });
  assert.match(await project.up(), /up to date/);
});
