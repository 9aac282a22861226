// A task with two volumes, and two replicas that share a third, fail over together with data from one point in time.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { stringify } from "yaml";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { untilProtected } from "./support/protection.ts";

const lab = await openTestLab({ name: "group", managers: 3, workers: 0 });
const VOLUMES = ["data", "uploads", "wal"];
/** Each start leaves the earlier rows in "before". The log gets every row before the data does. */
const WRITER =
  "for v in wal data; do touch /$$v/rows; mv /$$v/rows /$$v/before; done; while echo >> /wal/rows; do echo >> /data/rows; sleep 0.02; done";
const service = (script: string, volumes: readonly string[], replicas: number) => ({
  image: "tsswarm/demo:1",
  command: ["sh", "-c", script],
  volumes: volumes.map((name) => `${name}:/${name}`),
  deploy: { replicas, placement: { constraints: ["node.hostname!=m1"] } },
});
const options = { size: "256M", replicas: 2, "failover-max-loss": "30s", "failover-group": "shop" };
const STACK = {
  services: {
    db: service(WRITER, ["data", "wal"], 1),
    web: service("echo start >> /uploads/starts; while sleep 1; do :; done", ["uploads"], 2),
  },
  volumes: Object.fromEntries(VOLUMES.map((name) => [name, { driver_opts: options }])),
};

const read = ({ status }: NormalizedTask, path: string) =>
  readFileSync(`/proc/${status.container?.pid}/root${path}`, "utf8");

test("the group has one standby, which takes over all of it after a power cut", async (context) => {
  writeFileSync(`${lab.scratch}/stack.yml`, stringify(STACK));
  await lab.run("stack", "deploy", "-c", `${lab.scratch}/stack.yml`, "shop");
  await lab.untilRunning("shop_web", 2);
  const pairs = await Promise.all(VOLUMES.map((name) => untilProtected(lab, `shop_${name}`)));
  const [{ home, standby } = assert.fail()] = pairs;
  assert.deepEqual(pairs, [pairs[0], pairs[0], pairs[0]]);
  assert.match(await lab.run("why", "shop_web"), /is protected.* group shop_data, shop_uploads, shop_wal/);

  const cutMs = performance.now();
  // The host of a lab node keeps answering unless it is cut off.
  await lab.cut(home, "both");
  await lab.powerOff(home);
  const [db, ...web] = await lab.until((view) => {
    const nodeId = view.node(standby)?.id;
    const tasks = [...view.wanted("shop_db"), ...view.wanted("shop_web")].filter(
      (task) => task.nodeId === nodeId && task.status.state === TaskState.RUNNING,
    );
    return tasks.length === 3 ? tasks : undefined;
  });
  context.diagnostic(`all tasks ran again after ${Math.round(performance.now() - cutMs)} ms`);

  const alerts = await lab.run("alert", "ls");
  assert.equal(alerts.match(/lost any writes/g)?.length, 1, alerts);
  const [logged, stored] = ["/wal/before", "/data/before"].map((path) => read(db, path).length);
  assert.ok(stored > 0 && [0, 1].includes(logged - stored), `the log has ${logged} rows, and the data ${stored}`);
  for (const task of web) assert.equal(read(task, "/uploads/starts"), "start\n".repeat(4));
});
