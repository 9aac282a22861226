// A deployer removes a stack with its volumes, and restores it without the project's files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "../compose/support/project.ts";

const lab = await openTestLab({ name: "restack", workers: 1 });

const COMPOSE = `services:
  web:
    build: .
    stop_grace_period: 0s
    environment: { GREETING: "\${GREETING}" }
    secrets: [key]
    volumes: [data:/data, ./notes:/notes, ./site.conf:/site.conf:ro]
    deploy: { update_config: { monitor: 1s } }
volumes: { data: {} }
secrets: { key: { file: ./key.txt } }`;

const version = (name: string): Record<string, string> => ({
  Dockerfile: `FROM tsswarm/demo:1\nENV VERSION=${name}\nVOLUME /cache\n`,
  "key.txt": `key-${name}\n`,
  "notes/sent": `sent-${name}\n`,
  "site.conf": `conf-${name}\n`,
});

test("trash restore undoes down -v, and the stack can then be rolled back", async () => {
  const project = new Project(lab, "shop", { ...version("one"), "compose.yml": COMPOSE });
  const state = async (): Promise<string> => {
    const files = "/run/secrets/key /site.conf /notes/sent /data/rows /cache/hit";
    return (await lab.run("exec", "shop_web", "sh", "-c", `echo $VERSION $GREETING $(cat ${files})`)).trim();
  };
  await project.useDeployer();
  await project.run("env", "set", "GREETING=hello");
  await project.run("up");
  project.write(version("two"));
  await project.run("up", "--build");
  await project.exec("web", "echo rows > /data/rows; echo hit > /cache/hit");
  assert.match(await project.run("down", "-v"), /To undo this .* "tsswarm trash restore shop"/);
  await project.run("env", "unset", "--all", "--yes");
  await lab.run("system", "prune", "--cluster", "--force");
  project.write({ ...version("gone"), "compose.yml": "" });

  assert.match(await project.run("trash", "restore", "shop"), /Restored stack shop/);
  assert.equal(await state(), "two hello key-two conf-two sent-two rows hit");
  assert.match(await lab.run("env", "ls", "-p", "shop"), /GREETING/);
  assert.match(await lab.run("releases", "shop"), /^3 .*trash restore.*\n2 .*\n1 /m);
  assert.doesNotMatch(await lab.run("trash", "ls"), / (stack|volume) /);
  project.write({ ...version("two"), "compose.yml": COMPOSE });
  assert.match(await project.run("up", "--plan"), /0 to create, 0 to update/);

  await project.run("rollback", "shop", "--with-secrets");
  assert.equal(await state(), "one hello key-one conf-one sent-one rows hit");

  assert.match(await project.run("down"), /tsswarm trash restore shop/);
  await project.run("trash", "restore", "shop");
  assert.equal(await state(), "one hello key-one conf-one sent-one rows hit");
});
