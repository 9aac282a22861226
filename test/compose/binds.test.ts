// A deployer's data stays in place while the project's binds are edited.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "binds", workers: 2 });

const compose = (volumes: Readonly<Record<"app" | "web", string>>): string => `
services:
  app: { image: "tsswarm/demo:1", volumes: [${volumes.app}, /state] }
  web: { image: "tsswarm/demo:1", volumes: [${volumes.web}] }`;

test("directories and anonymous volumes keep their data through down and a new parent bind", async () => {
  const project = new Project(lab, "site", {
    "compose.yml": compose({
      app: "./site/uploads:/uploads",
      web: "./site:/site:ro, ./extra:/site/deep/extra:ro, ./none:/none:ro, ./site/uploads/first:/first:ro",
    }),
    "site/index": "index ",
    "site/uploads/first": "first ",
    extra: "extra ",
  });
  await project.useDeployer();
  await project.run("up", "--ignore=missing_binds");
  await project.exec("app", "echo -n 'new ' > /uploads/new; echo -n kept > /state/file");
  const seen = await project.exec("web", "ls /none && cat /site/index /site/deep/extra /first /site/uploads/new");
  assert.equal(seen.trim(), "index extra first new");
  assert.match(await project.run("up", "--ignore=missing_binds"), /is up to date/);
  await project.run("down");

  const edited = compose({ app: "./site:/site", web: "./site/uploads:/uploads:ro, ./site/logs:/logs" });
  project.write({ "compose.yml": edited, "site/uploads/first": "edited ", "site/uploads/new": "laptop " });
  await assert.rejects(project.run("up"), /--keep \.\/site\/uploads.*--replace \.\/site\/uploads/);
  await project.run("up", "--keep", "./site/uploads");
  await project.exec("web", "cat /uploads/new > /logs/copy");
  const kept = await project.exec("app", "cat /site/index /site/uploads/first /site/logs/copy /state/file");
  assert.equal(kept.trim(), "index first new kept");
});

test("a bound file keeps its writes, and takes local edits only while it has none", async () => {
  const project = new Project(lab, "file", {
    "compose.yml": `
services:
  app:
    image: tsswarm/demo:1
    stop_grace_period: 0s
    volumes: ["./app.db:/app.db"]
    deploy: { update_config: { monitor: 1s } }`,
    "app.db": "one ",
  });
  const content = async (): Promise<string> => (await project.exec("app", "cat /app.db")).trim();
  await project.useDeployer();
  await project.run("up");
  project.write({ "app.db": "two " });
  await project.run("up");
  await project.run("rollback");
  assert.equal(await content(), "one");
  await project.run("rollback", "--to", "2");
  await project.exec("app", "echo -n orders >> /app.db");
  await assert.rejects(project.run("rollback", "--to", "1"), /changed both since release 1 .* --keep \.\/app.db/);
  await project.run("service", "update", "--userns", "private", "file_app");
  await project.exec("app", "echo -n ! >> /app.db");
  await project.run("down");
  await project.run("up");
  assert.equal(await content(), "two orders!");

  project.write({ "app.db": "three" });
  await assert.rejects(project.run("up"), /changed both here and in volume .* --replace \.\/app.db/);
  assert.equal(await content(), "two orders!");
  project.write({ "broken.yml": "services: {app: {command: [/absent]}}" });
  const replace = ["--replace", "./app.db", "--yes"];
  await assert.rejects(project.run("up", "-f", "compose.yml", "-f", "broken.yml", ...replace), /rolled back/);
  assert.equal(await content(), "two orders!");
  await project.run("up", ...replace);
  assert.equal(await content(), "three");
  assert.match(await project.run("up"), /is up to date/);
});

test("an image's VOLUME outlives updates and drains, and a one-off command cannot write beside it", async () => {
  await lab.run("create", "--name", "base", "tsswarm/demo:1");
  await lab.run("commit", "--change", "VOLUME /var/lib/db", "base", "plain:1");
  const flags = ["--stop-grace-period=1s", "--update-monitor=1s", "--constraint=node.role==worker"];
  await lab.run("service", "create", "--name", "db", ...flags, "plain:1");
  const exec = (script: string): Promise<string> => lab.run("exec", "db.1", "sh", "-c", script);
  const nodeOf = async (): Promise<string> => (await exec("echo $TSSWARM_NODE_HOSTNAME")).trim();
  await exec("echo -n a > /var/lib/db/rows");
  await lab.run("service", "update", "--force", "db");
  await exec("echo -n b >> /var/lib/db/rows");
  const home = await nodeOf();
  await lab.run("node", "drain", "--wait", "--move-volumes", home);
  assert.notEqual(await nodeOf(), home);
  assert.equal((await exec("cat /var/lib/db/rows")).trim(), "ab");

  const script = "cat /var/lib/db/rows; touch /var/lib/db/new";
  const { code, stderr, stdout } = await lab.tsswarm("m1", ["service", "run", "db", "sh", "-c", script]);
  assert.deepEqual([code, stdout], [1, "ab"]);
  assert.match(stderr, /Read-only file system/);
});
