// A deployer's project with a build: its obstacles, its plan and its deploy.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "built", workers: 1 });

test("up builds only once nothing is in the way, and never in a plan", async () => {
  const long = "w".repeat(60);
  const project = new Project(lab, "shop", {
    Dockerfile: "FROM tsswarm/demo:1\nENV BUILT=yes\nVOLUME /cache\n",
    "compose.yml": `services:
  web: { build: ., platform: "", volumes: [old:/old], environment: { FORMAT: "{{ title }}" } }
  ${long}: { image: "tsswarm/demo:1", build: absent }
volumes: { old: { external: true } }`,
  });
  await project.useDeployer();
  const { code, stderr } = await project.tsswarm(["up"]);
  assert.equal(code, 1);
  assert.match(stderr, /compose.yml:4: volume "old" is declared as external.*\ncompose.yml:2: .*the grant volume=old/);
  await lab.run("volume", "create", "old");
  const [, command = ""] = /`tsswarm (user update .*)`/.exec(stderr) ?? [];
  await lab.run(...command.split(" "));
  assert.match(await project.run("up", "--plan"), /Would build shop-web:latest/);
  assert.doesNotMatch(await lab.run("image", "ls"), /shop-web/);

  await project.run("up");
  assert.match(await project.exec("web", 'echo "$BUILT $FORMAT"'), /^yes \{\{ title \}\}/);
  assert.match(await project.run("up", "--plan"), /0 to create, 0 to update/);
  for (const flags of [[], ["--no-build"]]) assert.match(await project.run("up", ...flags), /is up to date/);
});

test("a promoted build outlives its source's expiry and a later up", async () => {
  const project = new Project(lab, "live", {
    Dockerfile: "FROM tsswarm/demo:1\nENV VERSION=tested\n",
    "compose.yml": "services: { web: { build: ., stop_grace_period: 0s, deploy: { update_config: { monitor: 1s } } } }",
  });
  await project.run("up", "-p", "trial", "--expires", "1h");
  project.write({ Dockerfile: "FROM tsswarm/demo:1\nENV VERSION=untested\n" });
  await project.useDeployer();
  await assert.rejects(project.run("up", "--from", "trial"), /without the grant images-from=trial/);
  await lab.run("user", "update", "--allow-add", "images-from=trial", "live");
  assert.doesNotMatch(await project.run("up", "--from", "trial"), /Building/);
  await lab.run("stack", "expire", "trial");
  assert.match(await project.run("up"), /promoted from trial.*is up to date/s);
  await lab.run("service", "update", "--force", "--constraint-add", "node.role==worker", "live_web");
  assert.equal(await project.exec("web", "echo $VERSION"), "tested\n");
  await project.run("up", "--build");
  assert.equal(await project.exec("web", "echo $VERSION"), "untested\n");
});
