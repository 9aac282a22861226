// Services and jobs that are linked by volumes use one copy, also after scaling and a drain.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "linked", workers: 2 });

test("a job, replicas, a reader and its sidecar share their volumes and move as a whole", async () => {
  const project = new Project(lab, "shop", {
    "compose.yml": `
services:
  setup: { image: "tsswarm/demo:1", entrypoint: [sh, -c, "echo run >> /site/log"], volumes: ["site:/site"] }
  worker: { image: "tsswarm/demo:1", volumes: ["media:/media"], deploy: { replicas: 2 } }
  web:
    image: tsswarm/demo:1
    volumes: ["site:/site:ro", "media:/media:ro"]
    depends_on: { setup: { condition: service_completed_successfully } }
    deploy: { placement: { constraints: [node.role==worker] } }
  tunnel: { image: "tsswarm/demo:1", entrypoint: [sleep, "600"], init: true, network_mode: "service:web" }
volumes: { site: {}, media: {} }`,
  });
  assert.doesNotMatch(await project.run("up"), /own copy|separate cop|two writers/);
  await project.run("service", "scale", "shop_worker=3");
  for (const { id } of await lab.untilRunning("shop_worker", 3))
    await lab.run("exec", id, "sh", "-c", "echo x >> /media/log");
  const before = await project.nodeOf("web");
  await lab.run("node", "drain", "--move-volumes", before);
  await project.run("service", "update", "--force", "shop_setup");
  const after = await project.nodeOf("web");
  assert.notEqual(after, before);
  assert.equal(await project.nodeOf("tunnel"), after);
  assert.equal((await project.exec("web", "cat /site/log /media/log")).trim(), "run\nrun\nx\nx\nx");
});
