// Tests `tsswarm releases` and `tsswarm rollback` with Compose projects.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;

function git({ dir }: BoundProject, ...words: readonly string[]): string {
  const identity = ["-c", "user.name=Test", "-c", "user.email=test@example.test"];
  return execFileSync("git", ["-C", dir, ...identity, ...words], { encoding: "utf8" }).trim();
}

async function listed(project: BoundProject, format: string): Promise<readonly string[]> {
  const { err, out } = await project.run(["releases", "shop", "--format", format]);
  assert.equal(err, "");
  return out.trim().split("\n");
}

test("a release records its digests, commit and message, also if only the image has changed", async (t) => {
  const project = new BoundProject(t, { web: {} });
  git(project, "init", "-q");
  git(project, "add", ".");
  git(project, "commit", "-qm", "first");
  const commit = git(project, "rev-parse", "--short=7", "HEAD");
  project.digest = digest("1");
  assert.match(await project.up("-m", "fix checkout\n\nwith a body"), /Release 1 is complete/);
  assert.doesNotMatch(await project.up("-m", "nothing"), /Release/);
  project.digest = digest("2");
  project.write({ "new.txt": "" });
  await project.up("--pull", "always");
  assert.deepEqual(await listed(project, "{{.Release}}|{{.Commit}}|{{.Change}}|{{.Message}}|{{.Images}}"), [
    `2|${commit}-dirty|up||shop_web=web:1@${digest("2")}`,
    `1|${commit}|up|fix checkout|shop_web=web:1@${digest("1")}`,
  ]);

  const plan = await project.run(["rollback", "shop", "--plan"]);
  assert.match(plan.out, /^Rollback of stack shop to release 1:\n[^]*~ service shop_web[^]*Nothing was changed/);
  const done = await project.run(["rollback", "-p", "shop", "-m", "broke carts"]);
  assert.match(done.out, /to release 1:[^]*Release 3 is complete/);
  assert.match(done.err, /data is not rolled back/);
  assert.equal(
    (await listed(project, "{{.Commit}}|{{.Change}}|{{.Message}}"))[0],
    `${commit}|rollback to 1|broke carts`,
  );

  // The tag still names the bad image.
  assert.match(
    (await project.tryUp("--pull", "always")).err,
    /returns to release 2, which was rolled back[^]*add --yes/,
  );
  assert.match((await project.stackDeploy()).err, /returns to release 2/);
  assert.equal(project.cluster.service("shop_web").spec.task.container.imageDigest, digest("1"));
});

test("it removes settings that the earlier release lacked, but keeps a route's protection", async (t) => {
  const route = { hosts: ["shop.example.test"], port: 80, tls: "none" };
  const project = new BoundProject(t, { web: { "x-tsswarm": { routes: route } }, api: {} });
  await project.up("--detach");
  project.cluster.finish();
  project.edit({
    web: { image: "web:2", "x-tsswarm": { routes: { ...route, allow: ["10.0.0.0/8"] } } },
    api: { "x-tsswarm": { routes: { ...route, hosts: ["api.example.test"] } } },
  });
  await project.up("--detach");
  project.cluster.finish();
  const { code, err } = await project.run(["rollback", "shop", "--detach"]);
  assert.equal(code, 0, err);
  project.cluster.finish();
  const [web, api] = ["shop_web", "shop_api"].map((name) => project.cluster.service(name).spec);
  assert.deepEqual(
    [web?.task.container.image, web?.routes?.routes[0]?.allow, api?.routes],
    ["web:1", ["10.0.0.0/8"], undefined],
  );
});

test("a Compose service that ran a migration does not run its old version", async (t) => {
  const project = new BoundProject(t, { web: {}, migrate: { image: "once:1" } });
  await project.up();
  project.edit({ web: { image: "web:2" }, migrate: { image: "once:2" } });
  await project.up();
  const { code, err } = await project.run(["rollback", "shop"]);
  assert.deepEqual([code, project.cluster.service("shop_web").spec.task.container.image], [0, "web:1"]);
  assert.match(err, /shop_migrate has finished, and keeps its version/);
  assert.equal(project.cluster.service("shop_migrate").spec.task.container.image, "once:2");
});

test("a rollback that would change nothing, and a wrong name or number, fail with the fix", async (t) => {
  const project = new BoundProject(t, { web: { secrets: ["key"] } }, { key: "one" });
  project.edit({ web: { secrets: ["key"] } }, "secrets: {key: {file: ./key}}\n");
  await project.up();
  const failure = async (...words: readonly string[]): Promise<string> => {
    const { code, err } = await project.run(words);
    assert.notEqual(code, 0);
    return err;
  };
  assert.match(await failure("rollback", "shop"), /no earlier release/);
  project.write({ key: "two" });
  await project.up();
  assert.match(await failure("rollback", "shop"), /already runs the services of release 1.*--with-secrets/);
  assert.match(await failure("rollback", "shop", "--to", "x"), /a number that "tsswarm releases" lists/);
  assert.match(await failure("rollback", "-p", ""), /name is empty/);
  assert.match(await failure("releases", "shoe"), /stack shoe is not deployed/);
  assert.equal((await project.run(["rollback", "shop", "--with-secrets"])).code, 0);
});
