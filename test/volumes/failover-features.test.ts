// A protected volume meets the other features. Its task runs in a user namespace on an encrypted network, with autolock.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LEASE_MS } from "../../proto/model/volume/lease.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { FAILOVER_OPTIONS, guardOf, isFrozen, untilProtected } from "./support/protection.ts";

const lab = await openTestLab({ name: "pairs", managers: 3, workers: 2 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const mount = (size: string) => `source=data,target=/data,volume-opt=size=${size},${FAILOVER_OPTIONS}`;
let froze = false;
const watch = setInterval(() => (froze ||= isFrozen(lab, "w1") || isFrozen(lab, "w2")), 200);
after(() => clearInterval(watch));

async function assertProtected(files: string): Promise<void> {
  await untilProtected(lab, "data");
  assert.deepEqual([await run("exec db.1 ls /data"), froze], [files, false]);
}

test("an existing volume becomes protected, and its standby gets the image", async () => {
  await run("swarm update --autolock");
  await run("network create -d overlay --opt encrypted back");
  await run("create --name base tsswarm/demo:1");
  const image = (await run("commit base db:1")).trim();
  const flags =
    "--name db --constraint node.hostname!=m1 --constraint node.hostname!=m2 --constraint node.hostname!=m3 --userns private --network back";
  await run(`service create ${flags} --mount source=data,target=/data,volume-opt=size=256m db:1`);
  await run("exec db.1 touch /data/saved");
  await run(`service update --mount-add ${mount("256m")} db`);
  const { standby } = await untilProtected(lab, "data");
  await eventually(async () => (await lab.tsswarm(standby, ["image", "inspect", image])).code === 0 || undefined);
});

test("an update, a rollback, a growth, a CA rotation and a role change freeze nothing", async () => {
  const { home } = await untilProtected(lab, "data");
  await run("service update --image tsswarm/demo:2 db");
  await run("service rollback db");
  await run(`service update --mount-add ${mount("512m")} db`);
  await run("swarm ca --rotate");
  await run(`node promote ${home}`);
  await run(`node demote ${home}`);
  await sleep(LEASE_MS);
  await assertProtected("saved\n");
});

test("a volume that is restored from a backup becomes protected again", async () => {
  mkdirSync(`${lab.scratch}/disk`);
  writeFileSync(`${lab.scratch}/passphrase`, "correct horse\n");
  await run(`volume destination add disk ${lab.scratch}/disk --passphrase-file ${lab.scratch}/passphrase`);
  await run("volume backup data");
  await run("exec db.1 touch /data/later");
  await run("volume restore data --overwrite --stop");
  await assertProtected("saved\n");
});

test("it then fails over with the restored data", async () => {
  const { home, standby } = await untilProtected(lab, "data");
  const old = await running(lab, "db");
  assert.match(await run(`whatif --down ${home}`), new RegExp(`DEGRADED .* fails over to ${standby} by itself`));
  await lab.cut(home, "both");
  await lab.powerOff(home);
  await running(lab, "db", old);
  await lab.heal(home);
  await lab.start(home);
  await assertProtected("saved\n");
});

test("a forced new cluster ends the lease, and the service keeps running", async () => {
  const { home } = await untilProtected(lab, "data");
  const { id } = await running(lab, "db");
  await Promise.all(["m2", "m3"].map((node) => lab.powerOff(node)));
  await run("swarm init --force-new-cluster");
  await lab.until((view) => view.volumes("data").find(({ protection }) => protection?.problem));
  await eventually(() => guardOf(lab, home) === undefined || undefined);
  assert.deepEqual([(await running(lab, "db")).id, await run("exec db.1 ls /data"), froze], [id, "saved\n", false]);
});
