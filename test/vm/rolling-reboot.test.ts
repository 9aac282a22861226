// `node reboot --all` under traffic, with PostgreSQL on a volume that has a replica.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { bootCluster } from "./support/maintenance.ts";

const volumeOptions = ",volume-opt=size=400M,volume-opt=replicas=2";
const cluster = await bootCluster({ system: "debian-13", formats: ["deb", "deb"], volumeOptions });
const { manager, last: worker, rows } = cluster;

test("the only manager needs --allow-downtime, and the database does not", async () => {
  await manager.tsswarm("node", "update", "--label-add", "db=yes", manager.name);
  for (const machine of [manager, worker]) await machine.must("touch /run/reboot-required");
  let plan = "";
  await eventually(
    async () => {
      plan = await manager.tsswarm("node", "reboot", "--all", "--plan").catch(String);
      return /^n2 +no +short pause of db.*^n1 +yes +quorum/ms.test(plan) || undefined;
    },
    () => plan,
    { boundMs: PATIENCE_MS, stepMs: 5000 },
  );
  assert.match(await cluster.run("node reboot --all"), /--allow-downtime.*exit 1$/s);
});

test("both nodes reboot, and no request or row is lost", async () => {
  // Like a load balancer, the clients avoid the node whose turn it is.
  const clients = async (): Promise<void> => {
    await cluster.underTraffic([manager], async () => {
      await worker.untilRebooted();
      await cluster.untilStatus(/^n2 +done/m);
    });
    await cluster.underTraffic([worker], async () => {
      await manager.untilRebooted();
      await cluster.untilStatus(/^n1 +done/m);
    });
  };
  const [output] = await Promise.all([cluster.run("node reboot --all --allow-downtime --monitor 5s"), clients()]);
  assert.match(output, /is finished\.\nexit 0$/);
  await rows.assertNoneLost(manager);
  assert.equal((await manager.tsswarm("node", "ls")).match(/ Ready +Active /g)?.length, 2);
  assert.match(await cluster.run("node reboot --all"), /No node needs a reboot/);
});
