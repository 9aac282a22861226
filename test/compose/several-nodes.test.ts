// Compose files that work on one host and can break on several, under `stack deploy` and under `up`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "nodes", workers: 2 });

test("no node sees the directory in which the client finds the project", async () => {
  const project = new Project(lab, "hidden", {
    "compose.yml": `
services:
  look: { image: "tsswarm/demo:1", volumes: ["..:/home:ro"], deploy: { mode: global } }`,
  });
  await project.useDeployer(`bind=${lab.scratch}/home`);
  await project.run("stack", "deploy", "-c", "compose.yml", "hidden");
  for (const { id } of await lab.untilRunning("hidden_look", 3))
    assert.doesNotMatch(await lab.run("exec", id, "ls", "/home"), /hidden/);
});
