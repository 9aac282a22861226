// `stack deploy` sends no files, so a node must not put an empty directory in their place.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

/** This key makes `stack deploy` apply Compose's rules, which create missing sources. */
const COMPOSE = "name: app";

test("a node creates only the directories that the services fill, or that the file says to create", async (t) => {
  const project = new BoundProject(t, {}, { "conf/a": "", "site/index": "", "logs/.gitkeep": "" });
  const stated = { type: "bind", source: "./conf", target: "/stated", bind: { create_host_path: true } };
  const required = ["./conf:/conf:ro", "./none:/none:ro", "./site:/site"];
  project.edit({ web: required, db: ["./data:/data", "./data/dump:/dump:ro", "./logs:/logs", stated] }, COMPOSE);
  const { code, err } = await project.stackDeploy();
  assert.equal(code, 0, err);
  const creates = (service: string): readonly boolean[] => project.mountsOf(service).map((each) => each.bindCreateSrc);
  assert.deepEqual(creates("web"), [false, false, false]);
  assert.deepEqual(creates("db"), [true, true, true, true]);
});

test("files that a service has written on the client's own node replace no task", async (t) => {
  const project = new BoundProject(t, {});
  project.edit({ db: ["./data:/data"] }, COMPOSE);
  await project.stackDeploy();
  project.write({ "data/rows": "" });
  assert.match((await project.stackDeploy("--plan")).out, /0 to create, 0 to update/);
});
