// Tests how `up`, `stack deploy`, `down`, `rollback` and previews use a stack's stored variables.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { BoundProject } from "./support/bound-project.ts";
import { envOf, fails, forgetRenderings, imageOf, secretOf, stored, succeeds } from "./support/stored-variables.ts";

const WEB = { image: "web:${TAG:-1}", environment: { A: "${A}", DEBUG: "${DEBUG:-off}" }, secrets: ["key"] };
const KEY = "secrets: {key: {environment: KEY}}";

function open(t: TestContext): BoundProject {
  const project = new BoundProject(t, {}, { ".env": "A=laptop\nKEY=laptop\nDEBUG=on\n" });
  project.edit({ web: WEB, all: { env_file: ".env" }, bare: { environment: ["A", "DEBUG"] } }, KEY);
  return project;
}

for (const command of ["tryUp", "stackDeploy"] as const) {
  test(`${command} takes the stored variables in place of .env`, async (t) => {
    const project = open(t);
    await succeeds(project, "env", "set", "A=hunter2", "KEY=k");
    project.env = { TAG: "2", KEY: "k" };
    const { code, err } = await project[command]();
    assert.equal(code, 0, err);
    assert.deepEqual(
      ["shop_web", "shop_all", "shop_bare"].map((name) => envOf(project, name)),
      [
        ["A=hunter2", "DEBUG=off"],
        ["A=hunter2", "KEY=k"],
        ["A=hunter2", "DEBUG"],
      ],
    );
    assert.deepEqual([imageOf(project), secretOf(project, "shop_key")], ["web:2", "k"]);
    const named = await project[command]("--env-file", join(project.dir, ".env"));
    assert.match(named.err, /stores other values for A than/);
    project.env = { KEY: "letmein" };
    const exported = await project[command]();
    assert.match(exported.err, /stores other values for KEY than[^]*env unset -p shop --no-deploy KEY/);
    assert.doesNotMatch(named.err + exported.err, /hunter2|laptop|letmein/);
    rmSync(join(project.dir, ".env"));
    project.env = {};
    await succeeds(project, "env", "set", "NEW=1");
    assert.deepEqual([imageOf(project), envOf(project, "shop_all")], ["web:2", ["A=hunter2", "KEY=k", "NEW=1"]]);
    assert.equal((await project[command]()).code, 0);
  });
}

test("variables outlive down, until all are unset", async (t) => {
  const project = open(t);
  await succeeds(project, "env", "set", "A=1", "KEY=k");
  await project.up();
  rmSync(join(project.dir, ".env"));
  assert.equal((await project.down("-v")).code, 0);
  await project.up();
  assert.deepEqual(envOf(project), ["A=1", "DEBUG=off"]);
  await assert.rejects(project.cluster.send(StackSpec.create({ name: "shop" })), /this client does not read/);
  await fails(project, "env", "unset", "--all");
  await succeeds(project, "env", "unset", "--all", "-y");
  assert.equal(await stored(project), undefined);
});

test("a preview copies another stack's variables once, and they expire with it", async (t) => {
  const project = open(t);
  const flags = ["--expires", "1h", "--env-from", "staging"];
  assert.match((await project.tryUp(...flags)).err, /stack staging has no stored variables/);
  await project.run(["env", "set", "-p", "staging", "A=staging", "KEY=k"]);
  project.env = { TAG: "1" };
  await project.up(...flags);
  await succeeds(project, "env", "set", "A=own");
  await project.up(...flags);
  assert.deepEqual(envOf(project), ["A=own", "DEBUG=off"]);
  assert.equal((await project.run(["stack", "expire", "shop"])).code, 0);
  assert.deepEqual([await stored(project), await stored(project, "staging")], [undefined, { A: "staging", KEY: "k" }]);
  await project.up();
  assert.match((await project.tryUp("--env-from", "staging")).err, /already deployed with other values/);
});

test("a rollback keeps the current variables but not their images, unless it restores them", async (t) => {
  const project = open(t);
  await project.up();
  project.env = { TAG: "2" };
  await project.up();
  await succeeds(project, "env", "set", "A=rotated", "KEY=rotated");
  await succeeds(project, "env", "unset", "DEBUG");
  const rotated = { A: "rotated", KEY: "rotated", TAG: "2" };
  const state = async () => [imageOf(project), envOf(project), secretOf(project, "shop_key"), await stored(project)];
  await succeeds(project, "rollback", "--to", "1");
  assert.deepEqual(await state(), ["web:1", ["A=rotated", "DEBUG=off"], "rotated", rotated]);
  assert.deepEqual(envOf(project, "shop_all"), ["A=rotated", "KEY=rotated", "TAG=2"]);
  await succeeds(project, "env", "set", "A=again");
  assert.deepEqual([imageOf(project), envOf(project)], ["web:1", ["A=again", "DEBUG=off"]]);
  await succeeds(project, "rollback", "--to", "1", "--with-variables");
  const first = { A: "laptop", DEBUG: "on", KEY: "laptop" };
  assert.deepEqual(await state(), ["web:1", ["A=laptop", "DEBUG=on"], "laptop", first]);
});

test("a bad variable is undone with --with-variables, even if no service uses it", async (t) => {
  const project = new BoundProject(t, { web: { environment: ["A"] } });
  await succeeds(project, "env", "set", "A=1");
  await project.up();
  for (const variable of ["A=bad", "UNUSED=1"]) {
    await succeeds(project, "env", "set", variable);
    assert.match(await fails(project, "rollback"), /--with-variables/);
    await succeeds(project, "rollback", "--with-variables");
    assert.deepEqual([envOf(project), await stored(project)], [["A=1"], { A: "1" }]);
  }
});

test("a release without recorded values brings its old passwords back only on request", async (t) => {
  const project = open(t);
  await project.up();
  forgetRenderings(project);
  await succeeds(project, "env", "import", join(project.dir, ".env"));
  await succeeds(project, "env", "set", "A=rotated");
  assert.match(await fails(project, "rollback"), /cannot get the current variables/);
  assert.match(await succeeds(project, "rollback", "--with-variables"), /stored variables stay/);
  assert.deepEqual(envOf(project), ["A=laptop", "DEBUG=on"]);
});

test("another env file of this checkout reaches a stack with stored variables only after a question", async (t) => {
  const files = { "api/.env": "A=laptop\n", "shared.env": "B=1\n", ".gitignore": ".env\n" };
  for (const hasGit of [true, false]) {
    const project = new BoundProject(t, { web: { env_file: ["api/.env", "shared.env"] } }, files);
    if (hasGit) execFileSync("git", ["init", "-q", project.dir]);
    await succeeds(project, "env", "set", "C=1");
    assert.match((await project.tryUp()).err, /this checkout's values from api\/\.env\. [^]*add --yes/);
    assert.equal(project.cluster.fake.view.services.count(), 0);
    await project.up("--yes");
    project.write({ "shared.env": "B=2\n" });
    await project.up();
    project.write({ "api/.env": "A=other\n" });
    assert.equal((await project.tryUp()).code, 1);
    assert.deepEqual(envOf(project, "shop_web"), ["A=laptop", "B=2"]);
  }
});

test("a rollback gives its release a value that had only been stored at the time", async (t) => {
  const project = open(t);
  await succeeds(project, "env", "set", "A=old", "KEY=k");
  await project.up();
  await succeeds(project, "env", "set", "--no-deploy", "A=rotated");
  await succeeds(project, "env", "set", "DEBUG=on");
  project.env = { TAG: "2" };
  await project.up();
  await succeeds(project, "rollback");
  assert.deepEqual([imageOf(project), envOf(project)], ["web:1", ["A=rotated", "DEBUG=on"]]);
});

test("the first set after a rollback stores the value that a secret has kept", async (t) => {
  const project = new BoundProject(t, {}, { ".env": "A=1\nKEY=old" });
  project.edit({ web: WEB }, KEY);
  await project.up();
  project.write({ ".env": "A=2\nKEY=rotated" });
  await project.up();
  await succeeds(project, "rollback");
  await succeeds(project, "env", "set", "DEBUG=on");
  await project.up();
  assert.deepEqual([envOf(project), secretOf(project, "shop_key")], [["A=1", "DEBUG=on"], "rotated"]);
});

test("setting a variable to its stored value undoes a rollback or manual change of what it names", async (t) => {
  const project = open(t);
  await succeeds(project, "env", "set", "A=1", "KEY=k", "TAG=1");
  await project.up();
  await succeeds(project, "env", "set", "TAG=2");
  await succeeds(project, "rollback");
  assert.match(await fails(project, "env", "set", "TAG=2"), /returns to release 2/);
  await succeeds(project, "env", "set", "-y", "TAG=2");
  assert.equal(imageOf(project), "web:2");
  await project.run(["service", "update", "-d", "--env-add", "A=manual", "--env-add", "DEBUG=manual", "shop_web"]);
  const { cluster } = project;
  const endMs = cluster.fake.nowMs + 60_000;
  cluster.until(() => cluster.fake.nowMs >= endMs);
  await succeeds(project, "env", "set", "A=1");
  assert.deepEqual(envOf(project), ["A=1", "DEBUG=manual"]);
  assert.match(await succeeds(project, "env", "set", "A=1", "KEY=k", "TAG=2"), /up to date/);
});

test("the first set on a removed stack whose volumes remain needs an import", async (t) => {
  const project = new BoundProject(t, {}, { ".env": "A=1\nPASSWORD=p" });
  project.edit({ web: { env_file: ".env", volumes: ["data:/data"] } }, "volumes: {data: {}}");
  await project.up();
  project.cluster.fake.commit((tx) => {
    for (const copy of tx.volumes.all()) tx.volumes.update({ ...copy, stack: "shop", reported: true });
  });
  await project.down();
  assert.match(await fails(project, "env", "set", "A=2"), /would be lost.*env import/);
  await succeeds(project, "env", "import", join(project.dir, ".env"));
  await succeeds(project, "env", "set", "A=2");
  await project.up();
  assert.deepEqual(envOf(project), ["A=2", "PASSWORD=p"]);
});

test("setting the name of a volume to its stored value changes nothing", async (t) => {
  const project = new BoundProject(t, {}, { ".env": "NAME=data" });
  project.edit({ web: ["data:/data"] }, "volumes: {data: {name: '${NAME}'}}");
  await project.up();
  assert.match(await succeeds(project, "env", "set", "--plan", "NAME=data"), /0 to update/);
});

test("after a rollback, the first env set stores no variable that a secret and a service have with two values", async (t) => {
  const project = new BoundProject(t, {});
  for (const release of [1, 2]) {
    project.edit({ web: { image: `web:${release}`, environment: { KEY: "${KEY}" }, secrets: ["key"] } }, KEY);
    project.write({ ".env": `KEY=key${release}\n` });
    await project.up();
  }
  await succeeds(project, "rollback");
  assert.deepEqual([envOf(project, "shop_web"), secretOf(project, "shop_key")], [["KEY=key1"], "key2"]);
  assert.match((await project.run(["env", "set", "-p", "shop", "A=1"])).err, /first store them all/);
});
