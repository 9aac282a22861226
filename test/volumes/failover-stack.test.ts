// One setting protects a project that already runs: a directory, a named volume that two replicas share, a writable file
// and an image's VOLUME, which start out plain and on different nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "../compose/support/project.ts";
import { untilProtected } from "./support/protection.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";

const lab = await openTestLab({ name: "failstack", managers: 3, workers: 0 });
const quick = { stop_grace_period: "1s" };
const deploy = { update_config: { monitor: "1s" } };
const file = (pins: readonly string[], more: object = {}): string => {
  const placed = (at: number): object => ({ ...deploy, placement: { constraints: pins.slice(at, at + 1) } });
  const services = {
    db: { ...quick, build: "./db", volumes: ["./data:/data", "./state.json:/state.json"], deploy: placed(0) },
    web: { ...quick, image: "tsswarm/demo:1", volumes: ["uploads:/uploads"], deploy: { ...placed(1), replicas: 2 } },
  };
  return JSON.stringify({ services, volumes: { uploads: {} }, ...more });
};
const DB_FILES = "/data/rows /state.json /var/lib/db/index";

test("the second up moves, converts and protects all its data, which survives the loss of its node", async () => {
  const project = new Project(lab, "shop", {
    "compose.yml": file(["node.hostname==m2", "node.hostname==m3"]),
    "db/Dockerfile": "FROM tsswarm/demo:1\nVOLUME /var/lib/db\n",
    "data/rows": "",
    "state.json": "",
  });
  await project.run("up");
  await project.exec("db", `for file in ${DB_FILES}; do echo $file > $file; done`);
  await project.exec("web", "echo picture > /uploads/1");
  project.write({ "compose.yml": file([]) });
  assert.match(await project.run("up"), /the tasks of shop_web \(2 replicas\) share one node/);

  // The standby can only be the node that a volume leaves, which still has its plain copy.
  project.write({ "compose.yml": file(["node.hostname!=m1"], { "x-tsswarm": { failover: { "max-loss": "30s" } } }) });
  const output = await project.run("up");
  assert.match(output, /shop_db, shop_web \(2 replicas\) share one node, and fail over together/);
  assert.match(output, /will move from m\d to m\d/);
  assert.match(output, /volume shop_dir.data takes about .* on each of 2 nodes/);
  assert.equal(output.match(/^Volume \S+ is protected by m\d$/gm)?.length, 4, output);
  assert.match(await project.run("up"), /is up to date/);

  // A new image's files reach the converted VOLUME.
  project.write({
    "db/Dockerfile":
      "FROM tsswarm/demo:1\nRUN mkdir -p /var/lib/db && echo 2 > /var/lib/db/version\nVOLUME /var/lib/db\n",
  });
  await project.run("up");
  assert.equal(await project.exec("db", "cat /var/lib/db/version"), "2\n");

  const { home, standby } = await untilProtected(lab, "shop_uploads");
  await lab.cut(home, "both");
  await lab.powerOff(home);
  lab.entryNode = standby;
  await lab.until((view) => {
    const tasks = [...view.wanted("shop_db"), ...view.wanted("shop_web")];
    const isBack = ({ nodeId, status }: NormalizedTask): boolean =>
      nodeId === view.node(standby)?.id && status.state === TaskState.RUNNING;
    return tasks.filter(isBack).length === 3 || undefined;
  });
  assert.equal(await project.exec("db", `cat ${DB_FILES}`), `${DB_FILES.replaceAll(" ", "\n")}\n`);
  assert.equal(await project.exec("web", "cat /uploads/1"), "picture\n");
});
