// `up` never succeeds while it leaves out an edit of a writable directory, unless `--keep` names that.

import assert from "node:assert/strict";
import { chmodSync, mkdirSync, rmSync, truncateSync } from "node:fs";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

test("an edit stops up before any effect, and the error has a flag for each side", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] }, { "db/a": "1" });
  await project.up();
  const deployments = project.cluster.fake.view.deployments.all();
  project.write({ "db/a": "2" });
  project.edit({ db: ["./db:/db"], web: [] });
  for (const flags of [[], ["--plan"], ["--yes"]]) {
    const { code, err } = await project.tryUp(...flags);
    assert.match(err, /nothing was changed:\n.*:2: \.\/db has local changes.*--keep \.\/db.*--replace \.\/db.*deletes/);
    assert.equal(code, 1);
  }
  assert.deepEqual([project.cluster.fake.view.deployments.all(), project.uploads.size], [deployments, 1]);
  assert.match((await project.tryUp("--keep=other")).err, /cannot keep "other": .*\(\.\/db\)/);
  assert.match((await project.tryUp("--keep=db/", "--replace=db")).err, /both name db/);
  assert.match(await project.up("--keep=./db"), /cluster's copy of \.\/db stays in use/);
  assert.deepEqual([project.mounts("web"), project.uploads.size], [[], 1]);
});

test("a directory that has become too large to compare needs --keep", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] }, { "db/a": "1" });
  await project.up();
  truncateSync(`${project.dir}/db/a`, 2 ** 36);
  assert.match((await project.tryUp()).err, /nothing was changed:\n.*too large to compare.*--keep \.\/db/);
  assert.match(await project.up("--keep=db"), /up to date/);
});

test("a fresh clone needs no flag, whether the directory is absent, empty or has only a placeholder", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] }, { "db/a": "1" });
  await project.up();
  rmSync(`${project.dir}/db`, { recursive: true });
  assert.match(await project.up(), /up to date/);
  mkdirSync(`${project.dir}/db`);
  assert.match(await project.up(), /up to date/);
  project.write({ "db/logs/.gitkeep": "" });
  assert.match(await project.up(), /up to date/);
  project.write({ "db/logs/.htaccess": "" });
  assert.equal((await project.tryUp()).code, 1);
});

test("an empty directory that gets another mode has a note", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] });
  mkdirSync(`${project.dir}/db`, 0o755);
  await project.up();
  assert.doesNotMatch(await project.up(), /owner and mode/);
  chmodSync(`${project.dir}/db`, 0o777);
  assert.match(await project.up(), /\.\/db has no local files.*owner and mode/);
});

test("replacing the code does not delete a database inside it, unless that is named too", async (t) => {
  const project = new BoundProject(t, { web: [".:/code"], db: ["./data/db:/db"] }, { "main.py": "1" });
  await project.up();
  project.write({ "main.py": "2" });
  assert.match((await project.tryUp()).err, /--replace \. sends them, but deletes .* including \.\/data\/db$/m);
  const { code, err } = await project.tryUp("--replace=.", "--yes");
  assert.match(err, /nothing was changed:\nreplacing \. would also delete .* add --replace \.\/data\/db$/m);
  assert.equal(code, 1);
  assert.match(await project.up("--plan", "--replace=.", "--replace=data/db"), /deletes everything in volume/);
});
