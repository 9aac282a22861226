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
  await project.run("up");
  await project.exec("app", "echo -n 'new ' > /uploads/new; echo -n kept > /state/file");
  const seen = await project.exec("web", "ls /none && cat /site/index /site/deep/extra /first /site/uploads/new");
  assert.equal(seen.trim(), "index extra first new");
  assert.match(await project.run("up"), /is up to date/);
  await project.run("down");

  const edited = compose({ app: "./site:/site", web: "./site/uploads:/uploads:ro, ./site/logs:/logs" });
  project.write({ "compose.yml": edited, "site/uploads/first": "edited " });
  assert.match(await project.run("up"), /tsswarm up --replace \.\/site\/uploads/);
  await project.exec("web", "cat /uploads/new > /logs/copy");
  const kept = await project.exec("app", "cat /site/index /site/uploads/first /site/logs/copy /state/file");
  assert.equal(kept.trim(), "index first new kept");
});
