// `node reboot --all` under traffic, with PostgreSQL on a volume that has a replica.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { bootCluster } from "./support/maintenance.ts";

const DROP_INS = "/etc/systemd/system/tsswarmd.service.d";
const volumeOptions = ",volume-opt=size=400M,volume-opt=replicas=2";
const cluster = await bootCluster({ system: "debian-13", formats: ["deb", "deb"], volumeOptions });
const { manager, last: worker, rows } = cluster;

async function untilPlan(nodes: readonly string[], wanted: RegExp): Promise<void> {
  let plan = "";
  await eventually(
    async () => {
      plan = await manager.tsswarm("node", "reboot", ...nodes, "--plan").catch(String);
      return wanted.test(plan) || undefined;
    },
    () => plan,
    { boundMs: PATIENCE_MS, stepMs: 5000 },
  );
}

test("with autolock, the manager needs its key as a credential", async () => {
  await manager.tsswarm("swarm", "update", "--autolock");
  await untilPlan([manager.name], /would wait for its unlock key/);
  const key = await manager.tsswarm("swarm", "unlock-key", "-q");
  await manager.must(`set -e; echo ${key.trim()} > /root/key; mkdir -p ${DROP_INS}
    printf '[Service]\\nLoadCredential=tsswarm-unlock-key:/root/key\\n' > ${DROP_INS}/key.conf
    systemctl daemon-reload; systemctl restart tsswarmd`);
  await untilPlan([manager.name], /^n1 +yes +quorum/m);
});

test("the only manager needs --allow-downtime, and the database does not", async () => {
  await manager.must("touch /run/reboot-required");
  await worker.must("mkdir -p /boot && touch /boot/vmlinuz-9.0");
  await untilPlan(["--all"], /^n2 +no +short pause of db.*^n1 +yes +quorum/ms);
  assert.match(await cluster.run("node reboot --all"), /--allow-downtime.*exit 1$/s);
});

test("both nodes reboot, and no request or row is lost", async () => {
  // Like a load balancer, the clients avoid the node whose turn it is.
  const clients = async (): Promise<void> => {
    await cluster.underTraffic([manager], async () => {
      await worker.untilRebooted(2 * PATIENCE_MS);
      await cluster.untilStatus(/^n2 +done/m);
    });
    await cluster.underTraffic([worker], async () => {
      await manager.untilRebooted(2 * PATIENCE_MS);
      await cluster.untilStatus(/^n1 +done/m);
    });
  };
  const [output] = await Promise.all([cluster.run("node reboot --all --allow-downtime --monitor 5s"), clients()]);
  assert.match(output, /is finished\.\nexit 0$/);
  await rows.assertNoneLost(manager);
  assert.equal((await manager.tsswarm("node", "ls")).match(/ Ready +Active /g)?.length, 2);
  assert.match(await cluster.run("node reboot --all"), /No node needs a reboot/);
});
