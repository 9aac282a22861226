// The only manager, which no other node can help, loses power in each phase of an upgrade while PostgreSQL writes.

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { SLIM, bootCluster } from "./support/maintenance.ts";

const UNPACKS = "compgen -G '/usr/lib/tsswarm/dist/*.dpkg-new'";
const HOOK = "/etc/dpkg/dpkg.cfg.d/wait";
const WENT_BACK = /was rolled back: node n1: /;

const cluster = await bootCluster({ formats: ["deb"] });
const { manager, rows } = cluster;
const next = cluster.build(2, SLIM);

async function start(flags: string): Promise<void> {
  assert.match(await cluster.run(`system upgrade -d --no-backup --force --timeout 10m ${next} ${flags}`), /exit 0$/);
}

async function cutPowerWhen(condition: string, first = ":"): Promise<void> {
  await manager.must(`${first}; until ${condition}; do sleep 0.5; done`);
  await manager.powerCycle();
}

test("it continues after a cut while preparing, and goes back after one while installing", async () => {
  await rows.during(manager, async () => {
    await start(cluster.previous);
    await cutPowerWhen("compgen -G '/var/lib/tsswarm/packages/*'");
    await cutPowerWhen(UNPACKS);
    await cluster.untilStatus(WENT_BACK);
  });
  await cluster.assertSettledAt(1);
});

test("it goes back after a cut while verifying, and another during the rollback", async () => {
  // The rollback starts at boot, and would unpack the package before the machine accepts commands.
  const wait = `while [ -L /var/lib/tsswarm/installer/verdict ] && [ -e ${HOOK} ]; do sleep 1; done`;
  await manager.must(`echo 'pre-invoke=${wait}' > ${HOOK}; sync -f ${HOOK}`);
  await rows.during(manager, async () => {
    await start("--monitor 5m");
    await cutPowerWhen("test -e /var/lib/tsswarm/installer/installed");
    await cutPowerWhen(UNPACKS, `rm ${HOOK}; sync ${dirname(HOOK)}`);
    await cluster.untilStatus(WENT_BACK);
  });
  await cluster.assertSettledAt(1);
});

test("it keeps the package after a cut once confirmed, and another while finishing", async () => {
  await rows.during(manager, async () => {
    await start("--monitor 5s");
    await cluster.untilStatus(/succeeded/);
    await manager.powerCycle();
    await cluster.untilStatus(/succeeded/);
    await manager.tsswarm("system", "upgrade", "--finish", "-d");
    await manager.powerCycle();
    await cluster.untilStatus(/is finished/);
  });
  await cluster.assertSettledAt(2);
});
