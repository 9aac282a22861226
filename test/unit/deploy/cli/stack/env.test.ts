// Tests `tsswarm env`, which changes a stack's stored variables and redeploys it without its project.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";
import { envOf, fails, forgetRenderings, imageOf, secretOf, stored, succeeds } from "./support/stored-variables.ts";

const WEB = { environment: { A: "${A}", B: "${B:-none}" } };

test("the first set keeps the deployed values, and needs no checkout", async (t) => {
  const files = { ".env": "A=1\nKEY=k1\nUNUSED=u\n", "conf/site": "x", pem: "p", "db.env": "URL=db/${A}\n" };
  const project = new BoundProject(
    t,
    {},
    { ...files, "part/more.yml": "services: {db: {extends: {file: ../base.yml, service: base}}}" },
  );
  project.write({ "base.yml": "services: {base: {image: 'db:1', env_file: db.env}}" });
  const web = {
    ...WEB,
    secrets: ["key", "pem"],
    volumes: ["./conf:/conf:ro", "./data:/data"],
    labels: { at: "${PWD}" },
  };
  project.edit({ web, idle: {} }, "include: [part/more.yml]\nsecrets: {key: {environment: KEY}, pem: {file: pem}}");
  await project.up();
  const [mounts, { shop_idle: idle }] = [project.mountsOf("web"), project.cluster.running()];
  const uploads = project.uploads.size;
  const checkout = project.dir;
  project.dir = join(checkout, "elsewhere");
  const output = await succeeds(project, "env", "set", "B=hunter2");
  assert.match(output, /Also stored the deployed values of A, KEY\n/);
  assert.deepEqual(await stored(project), { A: "1", B: "hunter2", KEY: "k1" });
  await succeeds(project, "env", "set", "A=2", "KEY=k2");
  assert.deepEqual([envOf(project), envOf(project, "shop_db")], [["A=2", "B=hunter2"], ["URL=db/2"]]);
  assert.deepEqual([secretOf(project, "shop_key"), secretOf(project, "shop_pem")], ["k2", "p"]);
  assert.deepEqual(
    [project.mountsOf("web"), project.cluster.running()["shop_idle"], project.uploads.size],
    [mounts, idle, uploads],
  );
  project.dir = checkout;
  const { spec } = project.cluster.service("shop_web");
  await project.up();
  assert.deepEqual(project.cluster.service("shop_web").spec, spec, "the files give the same service");
  rmSync(checkout, { recursive: true });
  await succeeds(project, "env", "unset", "B");
  assert.deepEqual(envOf(project), ["A=2", "B=none"]);
  assert.match(await succeeds(project, "releases"), /env unset B[^]*env set A KEY[^]*env set B/);
  assert.doesNotMatch(output + (await succeeds(project, "releases")), /hunter2/);
});

test("values come from stdin or a file, and are shown only on request", async (t) => {
  const project = new BoundProject(t, { web: WEB }, { "prod.env": "A='x $y'\nB=${A}!\nCOMPOSE_FILE=other.yml\n" });
  project.env = { A: "of the shell" };
  await succeeds(project, "env", "import", join(project.dir, "prod.env"));
  assert.equal((await project.run(["env", "set", "-p", "shop", "KEY"], "two\nhunter2\n")).code, 0);
  assert.deepEqual(await stored(project), { A: "x $y", B: "x $y!", KEY: "two\nhunter2" });
  assert.match(await fails(project, "env", "set", "KEY"), /stdin is empty/);
  assert.doesNotMatch(await fails(project, "env", "set", "KEY", "hunter2"), /hunter2/);
  assert.match(await fails(project, "env", "set", "a b=1"), /invalid variable name/);
  assert.match(await fails(project, "env", "set", `BIG=${"x".repeat(66_000)}`), /at most 1000 variables and 64 KiB/);
  assert.match(await fails(project, "env", "unset", "TYPO"), /has no variable TYPO/);
  assert.doesNotMatch(await succeeds(project, "env", "ls", "--format", "json"), /hunter2/);
  assert.match(await succeeds(project, "env", "ls", "--show-values"), /hunter2/);
  project.env = {};
  await project.up();
  assert.doesNotMatch(await succeeds(project, "env", "set", "--plan", "A=hunter2"), /hunter2/);
  assert.deepEqual(envOf(project), ["A=x $y", "B=x $y!"]);
});

test("a change keeps what was changed by hand, and reaches images, ports and routes", async (t) => {
  const routes = [{ hosts: ["${HOST}"], port: 80 }];
  const web = { ...WEB, image: "web:${TAG}", ports: ["${PORT}:81"], "x-tsswarm": { routes } };
  const project = new BoundProject(t, { web }, { ".env": "A=1\nTAG=1\nPORT=8000\nHOST=a.test" });
  project.digest = `sha256:${"1".repeat(64)}`;
  await project.up("--detach");
  project.cluster.finish();
  await project.run([
    "service",
    "update",
    "-d",
    "--env-add",
    "B=manual",
    "--replicas",
    "2",
    "--publish-add",
    "90:90",
    "shop_web",
  ]);
  const settle = (): void =>
    project.cluster.until(
      () =>
        project.cluster.fake.view.stackVersions.all().every(({ outcome }) => outcome !== 0) &&
        project.cluster.running()["shop_web"]?.length === 2,
    );
  project.cluster.fake.run();
  settle();
  project.digest = `sha256:${"2".repeat(64)}`;
  await succeeds(project, "env", "set", "-dy", "A=2", "PORT=8001", "HOST=b.test");
  project.cluster.finish();
  const { endpoint, mode, routes: routed, task } = project.cluster.service("shop_web").spec;
  assert.deepEqual([envOf(project), mode.value], [["A=2", "B=manual"], { replicas: 2 }]);
  assert.deepEqual(endpoint.ports.map(({ publishedPort }) => publishedPort).sort(), [8001, 90]);
  assert.deepEqual(
    [routed?.routes.map(({ hosts }) => hosts), task.container.imageDigest],
    [[["b.test"]], `sha256:${"1".repeat(64)}`],
  );
  await succeeds(project, "env", "set", "-d", "TAG=2");
  project.cluster.finish();
  assert.deepEqual(
    [imageOf(project), project.cluster.service("shop_web").spec.task.container.imageDigest],
    ["web:2", project.digest],
  );
});

test("a deploy that is rolled back or rejected leaves the variables as they were", async (t) => {
  const project = new BoundProject(t, { web: { ...WEB, image: "${IMAGE}:1" } }, { ".env": "A=1\nIMAGE=web" });
  await project.up();
  await fails(project, "env", "set", "IMAGE=sick");
  assert.equal(await stored(project), undefined);
  await succeeds(project, "env", "set", "A=2");
  await fails(project, "env", "set", "IMAGE=sick", "A=3");
  assert.match(await fails(project, "env", "unset", "A"), /variable A is not set[^]*nothing was changed/);
  project.cluster.fake.run();
  assert.deepEqual([await stored(project), envOf(project)], [{ A: "2", IMAGE: "web" }, ["A=2", "B=none"]]);
});

test("a change that needs the project is rejected unless it is only stored", async (t) => {
  const web = { ...WEB, volumes: ["./${DIR}:/conf:ro"] };
  const project = new BoundProject(t, { web }, { ".env": "A=1\nDIR=one", "one/f": "", "two/f": "" });
  await project.up();
  assert.match(await fails(project, "env", "set", "DIR=two"), /the local paths of service web.*--no-deploy/);
  await succeeds(project, "env", "set", "--no-deploy", "DIR=two", "B=later");
  assert.match(await succeeds(project, "env", "set", "A=2", "TYPO=1"), /no service of stack shop uses TYPO/);
  assert.deepEqual([envOf(project), project.mounts("web")], [["A=2", "B=none"], ["./one:/conf:ro"]]);
  await succeeds(project, "env", "set", "B=later");
  assert.deepEqual(envOf(project), ["A=2", "B=later"]);
  await project.up();
  assert.deepEqual(project.mounts("web"), ["./two:/conf:ro"]);
});

test("a stack without recorded values needs an import first, which must match its services", async (t) => {
  const project = new BoundProject(t, { web: WEB }, { ".env": "A=1", "wrong.env": "A=0" });
  await project.up();
  forgetRenderings(project);
  assert.match(await fails(project, "env", "set", "B=2"), /not recorded.*env import/);
  assert.match(await succeeds(project, "env", "import", join(project.dir, "wrong.env")), /next "tsswarm up"/);
  assert.match(await fails(project, "env", "set", "B=2"), /deployed with other values/);
  await succeeds(project, "env", "import", "--no-deploy", join(project.dir, ".env"));
  await succeeds(project, "env", "set", "B=2");
  assert.deepEqual(envOf(project), ["A=1", "B=2"]);
});

test("of two changes at the same time, the second fails instead of undoing the first", async (t) => {
  const project = new BoundProject(t, { web: WEB });
  const other = new BoundProject(t, {});
  other.cluster = project.cluster;
  let value = 0;
  const interrupted = async (...words: readonly string[]): Promise<void> => {
    project.control = {
      async getStackVariables(request, options) {
        const response = await project.cluster.client.getStackVariables(request, options);
        await succeeds(other, "env", "set", "--no-deploy", `A=${(value += 1)}`);
        return response;
      },
    };
    assert.match(await fails(project, ...words), /another command has just changed the variables/);
    assert.deepEqual(await stored(project), { A: String(value) });
    project.control = {};
  };
  await interrupted("env", "set", "B=lost");
  await project.up();
  await interrupted("env", "set", "B=lost");
  await interrupted("up", "-f", join(project.dir, "compose.yml"));
});

test("a build argument needs the project, and the variable of a build secret stays there", async (t) => {
  const build = { context: ".", args: ["VERSION"], secrets: ["token"] };
  const project = new BoundProject(t, {}, { ".env": "A=1\nVERSION=1\nTOKEN=hunter2", Dockerfile: "FROM scratch" });
  project.edit({ web: { ...WEB, build } }, "secrets: {token: {environment: TOKEN}}");
  await project.up("--no-build");
  assert.match(await fails(project, "env", "set", "VERSION=2"), /the build of service web/);
  await succeeds(project, "env", "set", "A=2");
  assert.deepEqual(await stored(project), { A: "2", VERSION: "1" });
  for (const { source } of project.cluster.fake.view.stackVersions.all())
    assert.ok(!Buffer.from(source).includes("hunter2"));
});

test("a change fails if a service that has left the files would keep the old value", async (t) => {
  const old = { environment: { A: "${A}", URL: "db://${KEY}@db" } };
  const project = new BoundProject(t, { web: WEB, old }, {});
  await succeeds(project, "env", "set", "A=1", "KEY=swordfish");
  await project.up();
  project.edit({ web: WEB });
  await project.up();
  for (const name of ["A", "KEY"]) {
    const { code, err } = await project.run(["env", "set", "-p", "shop", `${name}=2`]);
    assert.match(err, new RegExp(`shop_old is not in the stack's files, and would keep the old value of ${name},`));
    assert.deepEqual([code, err.includes("swordfish")], [1, false]);
  }
  await succeeds(project, "env", "set", "B=2");
  assert.deepEqual(envOf(project, "shop_web"), ["A=1", "B=2"]);
});
