// A bind of ${PWD} is a path on the node, which has the project's files only if the client runs there.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const FILES = { "data/app.db": "rows", "logs/.gitkeep": "" };

for (const bind of ["${PWD}/data:/data", "${PWD}/data/app.db:/app.db:ro", "${PWD}:/app"])
  test(`a remote cluster does not start without the local files of ${bind}`, async (t) => {
    const project = new BoundProject(t, { web: [bind] }, FILES);
    project.isRemote = true;
    const { code, err } = await project.tryUp();
    assert.equal(code, 1);
    assert.match(err, /does not get your files: write \.\S* to send them.*add --ignore absolute_binds/s);
    assert.deepEqual(project.cluster.fake.view.deployments.all(), []);
    await project.up("--ignore=absolute_binds");
    assert.match(await project.up(), /up to date/);
  });

test("no flag is needed on a node, or for a path without local files or outside the project", async (t) => {
  await new BoundProject(t, { web: ["${PWD}/data:/data"] }, FILES).up();
  const project = new BoundProject(t, { web: ["${PWD}/logs:/logs", "${PWD}/new:/new", "/usr:/host:ro"] }, FILES);
  project.isRemote = true;
  assert.doesNotMatch(await project.up(), /absolute_binds/);
});
