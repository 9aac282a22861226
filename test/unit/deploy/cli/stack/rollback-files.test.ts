// `rollback` returns a writable directory's sent files to an earlier release, and keeps what the services have written.

import assert from "node:assert/strict";
import { rmSync, truncateSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { RETAINED_SEED_BYTES_MAX } from "../../../../../proto/model/volume/directory.ts";
import type { CommandOutcome } from "../../../../support/cli/run-command.ts";
import { BoundProject } from "./support/bound-project.ts";

const [SITE, ROOT] = ["shop_dir.site", "shop_dir._x2e_"];
const WEB = { web: ["./site:/site"] };

const tryRollback = (project: BoundProject, ...flags: readonly string[]): Promise<CommandOutcome> =>
  project.run(["rollback", "shop", "--yes", ...flags]);

async function rollback(project: BoundProject, ...flags: readonly string[]): Promise<string> {
  const { code, err, out } = await tryRollback(project, ...flags);
  assert.equal(code, 0, err);
  return err + out;
}

async function refused(project: BoundProject, pattern: RegExp, ...flags: readonly string[]): Promise<void> {
  const before = project.cluster.fake.view.deployments.all();
  const { code, err } = await tryRollback(project, ...flags);
  assert.match(err, pattern);
  assert.deepEqual([code, project.cluster.fake.view.deployments.all()], [1, before]);
}

async function release(project: BoundProject, files: Record<string, string>, ...flags: string[]): Promise<void> {
  project.write(files);
  await project.up(...flags);
}

/** Release 1 has "1" in both files, and release 2 has "2". */
async function twoReleases(t: TestContext): Promise<BoundProject> {
  const project = new BoundProject(t, WEB);
  for (const text of ["1", "2"]) await release(project, { "site/a": text, "site/b": text });
  return project;
}

test("edits, additions and deletions go back across releases and forward again, and up compares afterwards", async (t) => {
  const project = new BoundProject(t, { ...WEB, other: [] }, { "site/page": "1", "site/old/ü": "1", "site/swap": "1" });
  await project.up();
  for (const name of ["old", "swap"]) rmSync(`${project.dir}/site/${name}`, { recursive: true });
  await release(project, { "site/page": "2", "site/swap/inner": "2" });
  await release(project, { "site/page": "3", "site/new/b": "3" });
  const own = { "uploads/1": "photo", "new/own": "" };
  project.serviceWrites(SITE, own);
  const { shop_other: other } = project.cluster.running();
  const first = { ...own, page: "1", "old/ü": "1", swap: "1" };
  const third = { ...own, page: "3", "swap/inner": "2", "new/b": "3" };
  assert.match(await rollback(project, "--plan"), /shop_web/);
  assert.deepEqual(project.filesIn(SITE), third);
  await rollback(project);
  assert.deepEqual(project.filesIn(SITE), { ...own, page: "2", "swap/inner": "2" });
  await rollback(project);
  assert.deepEqual(project.filesIn(SITE), first);
  await refused(project, /already runs the services of release 1/, "--to=1");
  await rollback(project, "--to=3");
  assert.deepEqual(project.filesIn(SITE), third);
  assert.match(await project.up("--plan"), /up to date|0 to update/);
  await rollback(project, "--to=5");
  assert.deepEqual(project.filesIn(SITE), first);
  await project.up("--yes");
  assert.deepEqual([project.filesIn(SITE), project.cluster.running()["shop_other"]], [third, other]);
});

test("up asks before it sends the files of a release that was rolled back", async (t) => {
  const project = await twoReleases(t);
  await rollback(project);
  const { code, err, out } = await project.tryUp();
  assert.match(err + out, /shop_web returns to release 2, which was rolled back/);
  assert.deepEqual([code, project.filesIn(SITE)], [1, { a: "1", b: "1" }]);
  await release(project, { "site/a": "fixed" });
  assert.deepEqual(project.filesIn(SITE), { a: "fixed", b: "2" });
});

test("a file that a service has changed too stops it, and --keep takes the bind or the file", async (t) => {
  const project = await twoReleases(t);
  project.serviceWrites(SITE, { a: "theirs" });
  for (const flags of [[], ["--plan"]])
    await refused(
      project,
      /\.\/site has files that changed both since release 1 .*\(a\): add --keep \.\/site/,
      ...flags,
    );
  for (const path of ["sit", "/site", "site/../a"])
    await refused(project, /cannot keep ".*": .*\(\.\/site\)/, `--keep=${path}`);
  await refused(project, /already runs/, "--keep=site/");
  await rollback(project, "--keep=./site/a");
  assert.deepEqual(project.filesIn(SITE), { a: "theirs", b: "1" });
  project.write({ "site/a": "1", "site/b": "1" });
  assert.match((await project.tryUp()).err, /changed both here .*\(a\)/);
});

test("a file that a rollback kept is sent by the next up, and is not taken for that of the seed", async (t) => {
  const project = await twoReleases(t);
  await rollback(project, "--keep=site/a");
  assert.deepEqual(project.filesIn(SITE), { a: "2", b: "1" });
  await release(project, { "site/a": "1", "site/b": "1" }, "--yes");
  assert.deepEqual(project.filesIn(SITE), { a: "1", b: "1" });
  await refused(project, /release 3 had in \.\/site\/a cannot be restored.*--keep \.\/site\/a/, "--to=3");
});

test("what --replace sent stays, and a rollback to its release deletes nothing", async (t) => {
  const project = new BoundProject(t, { web: [".:/code"], db: ["./db:/db"] }, { main: "1", "db/table": "1" });
  const files = (): object => ({ ...project.filesIn(ROOT), "compose.yml": "" });
  await project.up();
  await release(project, { main: "2", "db/table": "2" }, "--replace=db", "--yes");
  project.serviceWrites(ROOT, { "db/table": "orders", "db/log": "orders" });
  const data = { "compose.yml": "", "db/table": "orders", "db/log": "orders" };
  const { shop_db: db } = project.cluster.running();
  await release(project, { main: "3" });
  await rollback(project);
  assert.deepEqual(files(), { ...data, main: "2" });
  assert.match(await rollback(project), /--replace sent counts as data, and is not rolled back: \.\/db$/m);
  assert.deepEqual([files(), project.cluster.running()["shop_db"]], [{ ...data, main: "1" }, db]);
});

test("edits after a --replace cannot go back beyond it", async (t) => {
  const project = await twoReleases(t);
  await release(project, { "site/a": "3" }, "--replace=site", "--yes");
  await release(project, { "site/b": "4" });
  await refused(project, /--replace came between: .* add --keep \.\/site to roll back the rest/, "--to=1");
});

test("a rollback that fails undoes its edits", async (t) => {
  const project = new BoundProject(t, WEB, { "site/a": "1", "site/gone": "1" });
  await project.up();
  project.edit({ web: { image: "crash:1", volumes: WEB.web } });
  project.write({ "site/a": "2", "site/new": "2" });
  rmSync(`${project.dir}/site/gone`);
  assert.equal((await project.tryUp()).code, 1);
  assert.equal((await tryRollback(project, "--to=2")).code, 1);
  assert.equal(project.cluster.deployment.state, DeploymentState.ROLLED_BACK, project.cluster.deployment.reason);
  assert.deepEqual(project.filesIn(SITE), { a: "1", gone: "1" });
  project.edit(WEB);
  await project.up();
  assert.deepEqual(project.filesIn(SITE), { a: "2", new: "2" });
  await rollback(project);
  assert.deepEqual(project.filesIn(SITE), { a: "1", gone: "1" });
});

test("a service that it recreates gets the release's files", async (t) => {
  const project = await twoReleases(t);
  project.edit({ other: [] });
  await project.up("--remove-orphans", "--yes");
  await rollback(project, "--to=1");
  assert.deepEqual(project.filesIn(SITE), { a: "1", b: "1" });
});

test("the files from before a down are not recorded, so it is refused", async (t) => {
  const project = await twoReleases(t);
  await project.down();
  await project.up();
  await release(project, { "site/a": "3" });
  await refused(project, /release 1 had in \.\/site cannot be restored, because they were not recorded/);
});

test("a change that no task has applied is superseded", async (t) => {
  const project = new BoundProject(t, WEB, { "site/a": "1" });
  await project.up();
  project.edit({ web: { volumes: WEB.web, deploy: { replicas: 0 } } });
  await release(project, { "site/a": "2" });
  await rollback(project);
  assert.deepEqual([project.filesIn(SITE), project.cluster.running()["shop_web"]?.length], [{ a: "1" }, 1]);
});

test("a large directory is refused if its seed lacks a file's earlier version", async (t) => {
  const project = new BoundProject(t, WEB, { "site/big": "", "site/a": "1", "site/b": "1" });
  truncateSync(`${project.dir}/site/big`, RETAINED_SEED_BYTES_MAX + 1);
  await project.up();
  await release(project, { "site/a": "2" });
  await release(project, { "site/a": "3", "site/b": "3" });
  await refused(project, /does not have what release 2 had in \.\/site \(b\): .*--keep \.\/site/);
  await rollback(project, "--keep=site/b");
  assert.deepEqual({ ...project.filesIn(SITE), big: "" }, { a: "2", b: "3", big: "" });
});

test("a seed that is lost is refused", async (t) => {
  const project = await twoReleases(t);
  project.disk.lost.add([...project.uploads.keys()][0] ?? "");
  await refused(project, /does not have what release 1 had in \.\/site \(all files\)/);
});

test("a seed that only fills the copies of new nodes does not delete what its checkout lacked", async (t) => {
  const project = new BoundProject(t, WEB, { "site/a": "1", "site/b": "1" });
  await project.up();
  rmSync(`${project.dir}/site/b`);
  project.edit({ ...WEB, agent: { volumes: WEB.web, deploy: { mode: "global" } } });
  await project.up("--keep=site", "--yes");
  project.edit(WEB);
  await rollback(project);
  assert.deepEqual(project.filesIn(SITE), { a: "1", b: "1" });
});

const seedsOf = (project: BoundProject): unknown =>
  project.mountsOf("web").map(({ image, volumeSeed }) => (image ?? volumeSeed)?.digest);

test("read-only binds and writable files get their earlier version, also in a service that is recreated", async (t) => {
  const project = new BoundProject(t, { web: ["./conf:/conf:ro", "./app.ini:/app.ini"] });
  await release(project, { "conf/a": "1", "app.ini": "1" });
  const first = seedsOf(project);
  await release(project, { "conf/a": "2", "app.ini": "2" });
  const second = seedsOf(project);
  await rollback(project);
  assert.deepEqual(seedsOf(project), first);
  project.edit({ other: [] });
  await project.up("--remove-orphans", "--yes");
  await rollback(project, "--to=2");
  assert.deepEqual(seedsOf(project), second);
  assert.notDeepEqual(first, second);
});

test("a writable file that a service has written stops it, unless it is kept or was replaced", async (t) => {
  const project = new BoundProject(t, {});
  const deploy = async (text: string, ...flags: string[]): Promise<void> => {
    project.edit({ web: { image: `web:${text}`, volumes: ["./app.ini:/app.ini"] } });
    await release(project, { "app.ini": text }, ...flags);
  };
  for (const text of ["1", "2"]) await deploy(text);
  const [written] = project.mountsOf("web");
  const state = { content: written?.volumeSeed?.files?.content ?? "", replacedAtMs: 0, changed: true };
  const files = [{ volume: written?.source ?? "", hostname: "a", state }];
  const { listDirectoryVolumes } = project.cluster.client;
  project.control = { listDirectoryVolumes: async (...call) => ({ ...(await listDirectoryVolumes(...call)), files }) };
  await refused(project, /\.\/app\.ini has changed both since release 1 and in volume .* add --keep \.\/app\.ini/);
  await rollback(project, "--keep=app.ini");
  assert.deepEqual(project.mountsOf("web"), [written]);
  await deploy("3", "--replace=app.ini", "--yes");
  const replaced = project.mountsOf("web");
  assert.match(await rollback(project, "--to=1"), /is not rolled back: \.\/app\.ini$/m);
  assert.deepEqual(project.mountsOf("web"), replaced);
});

test("a finished script that shares the directory does not run again", async (t) => {
  const project = new BoundProject(t, {});
  const depends_on = { migrate: { condition: "service_completed_successfully" } };
  project.edit({ migrate: { image: "once:1", volumes: WEB.web }, web: { volumes: WEB.web, depends_on } });
  for (const text of ["1", "2"]) await release(project, { "site/a": text });
  const started: string[] = [];
  project.disk.onStart = ({ serviceName }) => void started.push(serviceName);
  for (const to of ["1", "2"]) {
    await rollback(project, `--to=${to}`);
    assert.deepEqual(project.filesIn(SITE), { a: to });
  }
  assert.deepEqual(started, ["shop_web", "shop_web"]);
});
