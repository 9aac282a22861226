// A setup script that inherits a volume runs again when that gets a new image's files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

test("a job runs again with the new image of its volumes_from, and a running service is left to its node", async (t) => {
  const project = new BoundProject(t, {});
  project.imageVolumes = { paths: ["/code"] };
  const runsAfter = async (app: object): Promise<readonly number[]> => {
    const web = { volumes_from: ["app"], depends_on: { migrate: { condition: "service_completed_successfully" } } };
    project.edit({ app, migrate: { image: "once:1", volumes_from: ["app"] }, web });
    await project.up();
    return ["shop_migrate", "shop_web"].map((name) => project.cluster.service(name).spec.task.forceUpdate);
  };
  assert.deepEqual(await runsAfter({}), [0, 0]);
  assert.deepEqual(await runsAfter({ environment: { A: "1" } }), [0, 0]);
  assert.deepEqual(await runsAfter({ image: "app:2" }), [1, 0]);
});
