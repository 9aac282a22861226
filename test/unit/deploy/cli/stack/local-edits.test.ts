// `up` sends the edits of a writable directory, and keeps what the services have written there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, readlinkSync, rmSync, statSync, symlinkSync, truncateSync } from "node:fs";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";
import { Readable } from "node:stream";
import { packJson } from "../../../../../proto/rpc/sent-files.ts";

const [SITE, ROOT] = ["shop_dir.site", "shop_dir._x2e_"];
const NESTED = { web: [".:/code"], db: ["./data/db:/db"] };

test("added, changed and deleted files are sent, and the service's own stay, ten times over", async (t) => {
  const files = { "site/page": "0", "site/old/a": "", "site/old/b": "", "site/swap": "", "site/conf": "default" };
  const project = new BoundProject(t, { web: ["./site:/site"], other: [] }, files);
  await project.up();
  project.serviceWrites(SITE, { conf: "tuned", "uploads/1": "photo", "old/own": "" });
  for (const name of ["old", "swap"]) rmSync(`${project.dir}/site/${name}`, { recursive: true });
  project.write({ "site/swap/inner": "dir", "site/new/ü": "new" });
  for (let round = 1; round <= 10; round += 1) {
    const before = project.cluster.running();
    project.write({ "site/page": String(round) });
    await project.up();
    const expected = { conf: "tuned", "new/ü": "new", "old/own": "", page: String(round), "swap/inner": "dir" };
    assert.deepEqual(project.filesIn(SITE), { ...expected, "uploads/1": "photo" });
    assert.notDeepEqual(project.cluster.running()["shop_web"], before["shop_web"]);
    assert.deepEqual(project.cluster.running()["shop_other"], before["shop_other"]);
  }
  assert.match(await project.up(), /up to date/);
});

test("a conflict stops up before any effect, and the error names the files and a flag for each side", async (t) => {
  const project = new BoundProject(t, { db: ["./site:/db"] }, { "site/a": "1", "site/b": "1" });
  await project.up();
  const deployments = project.cluster.fake.view.deployments.all();
  project.serviceWrites(SITE, { a: "theirs", c: "theirs" });
  project.write({ "site/a": "2", "site/b": "2", "site/c": "2" });
  for (const flags of [[], ["--plan"], ["--yes"]]) {
    const { code, err } = await project.tryUp(...flags);
    assert.match(
      err,
      /nothing was changed:\n.*:2: \.\/site has .*\(a, c\).*--keep \.\/site.*trash.*--replace \.\/site/,
    );
    assert.equal(code, 1);
  }
  assert.deepEqual([project.cluster.fake.view.deployments.all(), project.uploads.size], [deployments, 1]);
  assert.match((await project.tryUp("--keep=other")).err, /cannot keep "other": .*\(\.\/site\)/);
  assert.match((await project.tryUp("--keep=site/typo")).err, /cannot keep \.\/site\/typo: .* no such file/);
  assert.match((await project.tryUp("--keep=site/", "--replace=site")).err, /both name site/);
  await project.up("--keep=site/a", "--replace=site/c", "--yes");
  assert.deepEqual(project.filesIn(SITE), { a: "theirs", b: "2", c: "2" });
});

test("--keep sends nothing, is remembered also after down, and ends with the conflict", async (t) => {
  const project = new BoundProject(t, { db: ["./site:/db"] }, { "site/a": "1", "site/b": "1" });
  await project.up();
  const tasks = project.cluster.running();
  project.serviceWrites(SITE, { a: "theirs" });
  project.write({ "site/a": "2", "site/b": "2" });
  assert.match(await project.up("--keep=./site"), /not deployed: a, b$/m);
  assert.match(await project.up(), /not deployed: a, b$.*up to date/ms);
  assert.deepEqual(project.cluster.running(), tasks);
  await project.down();
  assert.match(await project.up(), /not deployed: a, b$/m);
  assert.deepEqual(project.filesIn(SITE), { a: "theirs", b: "1" });
  project.write({ "site/a": "theirs" });
  assert.doesNotMatch(await project.up(), /not deployed/);
  assert.deepEqual(project.filesIn(SITE), { a: "theirs", b: "2" });
  project.serviceWrites(SITE, { b: "theirs" });
  project.write({ "site/b": "3" });
  assert.equal((await project.tryUp()).code, 1);
});

test("a deletion that --keep leaves out is named too", async (t) => {
  const project = new BoundProject(t, { web: ["./site:/site"] }, { "site/a": "1", "site/b": "1" });
  await project.up();
  project.serviceWrites(SITE, { a: "theirs" });
  rmSync(`${project.dir}/site/a`);
  for (const flags of [["--keep=site/a"], []]) assert.match(await project.up(...flags), /not deployed: a$/m);
  assert.deepEqual(project.filesIn(SITE), { a: "theirs", b: "1" });
});

test("a SQLite file and its journal count as one", async (t) => {
  const project = new BoundProject(t, { web: ["./site:/site"] }, { "site/app.db": "1", "site/code": "1" });
  await project.up();
  project.serviceWrites(SITE, { "app.db-wal": "orders" });
  project.write({ "site/app.db": "2", "site/app.db-shm": "laptop", "site/code": "2" });
  assert.match((await project.tryUp()).err, /changed both here .*\(app\.db\b/);
  await project.up("--keep=site/app.db");
  assert.deepEqual(project.filesIn(SITE), { "app.db": "1", "app.db-wal": "orders", code: "2" });
  await project.up("--replace=site/app.db", "--yes");
  assert.deepEqual(project.filesIn(SITE), { "app.db": "2", "app.db-shm": "laptop", code: "2" });
});

test("a bind inside another is independent of it", async (t) => {
  const project = new BoundProject(t, NESTED, { "main.py": "1" });
  const files = (): object => ({ ...project.filesIn(ROOT), "compose.yml": undefined });
  await project.up();
  const { shop_db: db } = project.cluster.running();
  project.serviceWrites(ROOT, { "data/db/table": "orders", cache: "" });
  project.write({ "main.py": "2" });
  await project.up();
  project.write({ "main.py": "3", "data/db/table": "laptop", "data/db/log": "laptop" });
  assert.match((await project.tryUp()).err, /: \.\/data\/db has files .* --keep \.\/data\/db;/);
  await project.up("--keep=data/db");
  await project.up("--replace=.", "--yes");
  assert.deepEqual(files(), { "compose.yml": undefined, "data/db/table": "orders", "main.py": "3" });
  assert.deepEqual(project.cluster.running()["shop_db"], db);
  project.serviceWrites(ROOT, { "main.py": "theirs" });
  project.write({ "main.py": "4" });
  await project.up("--keep=.", "--replace=data/db", "--yes");
  const replaced = { "data/db/log": "laptop", "data/db/table": "laptop", "main.py": "theirs" };
  assert.deepEqual(files(), { "compose.yml": undefined, ...replaced });
});

test("a kept directory that cannot be read does not stop the code around it", async (t) => {
  const project = new BoundProject(t, NESTED, { "main.py": "1", "data/db/a": "" });
  await project.up();
  truncateSync(`${project.dir}/data/db/a`, 2 ** 36);
  project.write({ "main.py": "2" });
  assert.match((await project.tryUp()).err, /nothing was changed:\n.*cannot compare .*--keep \.\/data\/db/);
  assert.match(await project.up("--keep=data/db"), /any local changes there are not deployed/);
  assert.equal(project.filesIn(ROOT)["main.py"], "2");
});

test("a directory that is absent, empty or has only a placeholder changes nothing", async (t) => {
  const project = new BoundProject(t, { db: ["./site:/db"] }, { "site/a": "1" });
  await project.up();
  rmSync(`${project.dir}/site`, { recursive: true });
  assert.match(await project.up(), /up to date/);
  mkdirSync(`${project.dir}/site`);
  assert.match(await project.up(), /up to date/);
  project.write({ "site/logs/.gitkeep": "" });
  assert.match(await project.up(), /up to date/);
  assert.deepEqual(project.filesIn(SITE), { a: "1" });
});

test("a fresh clone deletes no ignored file, and its owners, modes and repository are no edits", async (t) => {
  const ignored = { "uploads/a": "photo", "logs/x.log": "", ".env": "" };
  const files = { ".gitignore": "uploads/\n*.log\n.env\n", code: "1", gone: "", "cache/.gitkeep": "", ...ignored };
  const project = new BoundProject(t, { web: [".:/code"] }, files);
  const git = (...words: string[]): unknown =>
    execFileSync("git", ["-c", "user.name=a", "-c", "user.email=a@example.com", ...words], {
      cwd: project.dir,
      stdio: "pipe",
    });
  for (const command of ["init", "add -A", "commit -m first", `clone . ../clone`]) git(...command.split(" "));
  chmodSync(`${project.dir}/cache`, 0o777);
  chownSync(`${project.dir}/code`, 33, 33);
  await project.up();
  project.dir = `${project.dir}/../clone`;
  assert.match(await project.up(), /up to date/);
  project.write({ code: "2" });
  rmSync(`${project.dir}/gone`);
  await project.up();
  const { code, gone, ...rest } = project.filesIn(ROOT);
  assert.deepEqual([code, gone], ["2", undefined]);
  assert.partialDeepStrictEqual(rest, ignored);
  const stat = (name: string) => statSync(`${project.disk.dirOf(ROOT)}/${name}`);
  assert.deepEqual([stat("cache").mode & 0o777, stat("code").uid], [0o777, 33]);
  assert.match(await project.up(), /up to date/);
});

test("modes and symlinks are sent, and a file keeps the owner that its service gave it", async (t) => {
  const project = new BoundProject(
    t,
    { web: ["./site:/site"] },
    { "site/run": "", "site/page": "1", "site/tmp/a": "" },
  );
  await project.up();
  const data = project.disk.dirOf(SITE);
  for (const name of ["page", "run"]) chownSync(`${data}/${name}`, 33, 33);
  project.serviceWrites(SITE, { run: "theirs" });
  chmodSync(`${project.dir}/site/page`, 0o755);
  chmodSync(`${project.dir}/site/run`, 0o755);
  chmodSync(`${project.dir}/site/tmp`, 0o777);
  symlinkSync("/etc", `${project.dir}/site/link`);
  project.write({ "site/page": "2" });
  await project.up();
  const modes = ["run", "tmp"].map((name) => statSync(`${data}/${name}`).mode & 0o777);
  assert.deepEqual([modes, statSync(`${data}/page`).uid, readlinkSync(`${data}/link`)], [[0o755, 0o777], 33, "/etc"]);
  assert.match(await project.up(), /up to date/);
});

test("a symlink that a service put in place of a directory is a conflict, and is never followed", async (t) => {
  const project = new BoundProject(t, { web: ["./site:/site"] }, { "site/dir/a": "1", "outside/a": "1" });
  await project.up();
  rmSync(`${project.disk.dirOf(SITE)}/dir`, { recursive: true });
  symlinkSync(`${project.dir}/outside`, `${project.disk.dirOf(SITE)}/dir`);
  project.write({ "site/dir/a": "2" });
  assert.match((await project.tryUp()).err, /changed both here .*\(dir\/a\)/);
  await project.up("--replace=site/dir/a", "--yes");
  assert.deepEqual(
    [project.filesIn(SITE), execFileSync("cat", [`${project.dir}/outside/a`]).toString()],
    [{ "dir/a": "2" }, "1"],
  );
});

test("of a large directory, only the edits are uploaded", async (t) => {
  const project = new BoundProject(t, { web: ["./site:/site"] }, { "site/big": "", "site/a/b": "1", "site/a/c": "" });
  truncateSync(`${project.dir}/site/big`, 17 * 2 ** 20);
  await project.up();
  project.write({ "site/a/b": "2" });
  await project.up();
  assert.deepEqual([project.sent("web"), project.filesIn(SITE)["a/b"]], [["a/", "a/b"], "2"]);
  assert.equal(statSync(`${project.disk.dirOf(SITE)}/big`).size, 17 * 2 ** 20);
});

test("an ignored journal goes with the old version of its database", async (t) => {
  const files = { ".gitignore": "app.db*\n", "site/app.db": "1", "site/app.db-wal": "1" };
  const project = new BoundProject(t, { web: ["./site:/site"] }, files);
  execFileSync("git", ["init"], { cwd: project.dir, stdio: "pipe" });
  await project.up();
  project.write({ "site/app.db": "2" });
  rmSync(`${project.dir}/site/app.db-wal`);
  await project.up();
  assert.deepEqual(project.filesIn(SITE), { "app.db": "2" });
});

test("while the node does not answer, only an edit stops the deploy", async (t) => {
  const project = new BoundProject(t, NESTED, { "main.py": "1", "data/db/.gitkeep": "" });
  await project.up();
  t.mock.method(project.disk, "answer", () => Readable.from([]));
  assert.match(await project.up(), /up to date/);
  project.write({ "main.py": "2" });
  assert.match((await project.tryUp()).err, /nothing was changed:\n.*cannot compare \. .*needs an upgrade.*--keep \./);
  await project.up("--keep=.");
});

test("a node's copy that missed a change before down gets it afterwards", async (t) => {
  const project = new BoundProject(
    t,
    { web: { volumes: ["./site:/site"], deploy: { mode: "global" } } },
    { "site/a": "1" },
  );
  await project.up();
  await project.down();
  const content = project.disk.contentOf(SITE);
  const volumes = [{ name: SITE, path: "./site", content, nodeIds: ["n1", "n2"] }];
  const files = [["/", { mode: 0o755, uid: 0, gid: 0, content: "directory" }]];
  project.control = {
    listDirectoryVolumes: () => Promise.resolve({ volumes, files: [], kept: {}, nextChangeMs: 7 }),
    async *compareDirectory({ nodeId, query }) {
      const state = nodeId === "n1" ? { content, changedAtMs: 5, files } : { content: "old", changedAtMs: 0, files };
      yield { data: await packJson(query?.edits.length ? [] : state) };
    },
  };
  await project.up();
  assert.equal(project.mountsOf("web")[0]?.filesChange?.atMs, 7);
});
