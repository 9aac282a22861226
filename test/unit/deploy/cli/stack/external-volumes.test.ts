// `stack deploy` does not let a node create an external volume, which the file says has data.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const VOLUMES = "volumes: {db: {name: old-db, external: true}, unused: {external: true}}";

function projectWith(t: ConstructorParameters<typeof BoundProject>[0], ...names: readonly string[]): BoundProject {
  const project = new BoundProject(t, {});
  project.edit({ db: ["db:/db"] }, VOLUMES);
  const volumes = names.map((name) => ({ name }));
  project.control = { listClusterVolumes: () => ReadableStream.from([{ volumes }]) as never };
  return project;
}

test("an external volume that no node has is rejected until --ignore names it", async (t) => {
  const project = projectWith(t, "old_db");
  for (const flags of [[], ["--plan"]]) {
    const { code, err } = await project.stackDeploy(...flags);
    assert.match(err, /volume "old-db" is declared as external, but no available node has it.*--ignore external$/ms);
    assert.equal(code, 1);
  }
  assert.deepEqual(project.cluster.fake.view.deployments.all(), []);
  // Once the stack mounts it, its home decides what happens without it.
  for (const flags of [["--ignore=external"], []]) assert.equal((await project.stackDeploy(...flags)).code, 0);
});

test("an external volume that exists needs no flag", async (t) => {
  const { code, err } = await projectWith(t, "old-db").stackDeploy();
  assert.equal(code, 0, err);
});
