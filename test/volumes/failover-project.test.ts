// A deployer's Compose project fails over as a whole: the writer of its directory, a reader and a sidecar.

import assert from "node:assert/strict";
import { test } from "node:test";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "../compose/support/project.ts";
import { untilProtected } from "./support/protection.ts";

const lab = await openTestLab({ name: "failup", managers: 3, workers: 1 });
const base = {
  image: "tsswarm/demo:1",
  deploy: { placement: { constraints: ["node.hostname!=m1", "node.hostname!=w1"] } },
};
const services = {
  db: { ...base, volumes: ["./data:/data"] },
  web: { ...base, volumes: ["./data/conf:/conf:ro"] },
  exporter: { ...base, network_mode: "service:db", command: ["/httpd", "81"] },
};
const options = { size: "256m", replicas: 2, "replica-interval": "10s", "failover-max-loss": "1m" };

test("all its services run on the standby, with the replicated changes", async () => {
  const file = JSON.stringify({ services, volumes: { "dir.data": { driver_opts: options } } });
  const project = new Project(lab, "shop", { "compose.yml": file, "data/conf": "seed\n" });
  await project.useDeployer();
  await project.run("up");
  await project.exec("db", "echo changed > /data/conf");
  const changedMs = Date.now();
  await lab.until((view) => view.volumes("shop_dir.data").find(({ disk }) => (disk?.replicatedAtMs ?? 0) > changedMs));
  const { home, standby } = await untilProtected(lab, "shop_dir.data");
  assert.match(await project.run("why", "shop_db"), /is protected/);
  const before = await Promise.all(Object.keys(services).map((name) => running(lab, `shop_${name}`)));

  await lab.cut(home, "both");
  await lab.powerOff(home);
  const standbyId = await lab.until((view) => view.node(standby)?.id);
  for (const old of before) assert.equal((await running(lab, old.serviceName, old)).nodeId, standbyId);
  assert.equal(await project.exec("web", "cat /conf"), "changed\n");
});
