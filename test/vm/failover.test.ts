// Automatic failover of PostgreSQL from a VM to a lab node, after a power cut that discards the VM's page cache.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type VolumeCopy, VolumeDisk_State } from "../../proto/gen/volumes.ts";
import { LEASE_MS } from "../../proto/model/volume/lease.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { amcheck } from "../stateful/support/pgbench.ts";
import { DATA_DIR } from "../stateful/support/postgres-image.ts";
import { assertNeverFrozen } from "./support/freezer.ts";
import { POSTGRES, bootLabWorker, joinLab } from "./support/lab-worker.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { Rows } from "./support/rows.ts";

const OPTIONS = ["size=512M", "replicas=2", "replica-interval=10s", "failover-max-loss=1m"];
const LOSS_MS_MAX = 60_000;
const OUTAGE_MS_MAX = 90_000;
const VOLUMES = "/var/lib/tsswarm/volumes";

const { lab, machine, net } = await bootLabWorker("cut");
const standby = { name: "m1", address: lab.address("m1") };
const oldRows = new Rows(net);
const newRows = new Rows(net);

const runningTask = async () => (await lab.untilRunning("db", 1))[0] ?? assert.fail();
const isProtected = ({ protection }: VolumeCopy): boolean => protection?.problem === "";

/** Waits for a state of the VM's copy, which can take longer than one watch of the lab lasts. */
function untilCopy(accepts: (copy: VolumeCopy) => boolean): Promise<VolumeCopy> {
  let copies: readonly VolumeCopy[] = [];
  const find = async (): Promise<VolumeCopy | undefined> => {
    copies = await lab.until((view) => view.volumes("data"));
    return copies.find((copy) => copy.hostname === machine.name && accepts(copy));
  };
  return eventually(find, () => `${String(accepts)} in ${JSON.stringify(copies)}`, {
    boundMs: PATIENCE_MS,
    stepMs: 1000,
  });
}

async function deploy(): Promise<void> {
  await joinLab({ lab, machine, net });
  await lab.run("node", "update", "--label-add=db=yes", machine.name);
  await lab.run("node", "update", "--label-add=db=yes", "--availability=pause", standby.name);
  const mount = `--mount=source=data,target=${DATA_DIR},${OPTIONS.map((each) => `volume-opt=${each}`).join()}`;
  // In host mode, a node's address reaches only that node's copy.
  const port = "--publish=published=5432,target=5432,mode=host";
  await lab.create("db", "--constraint=node.labels.db==yes", mount, port, POSTGRES);
  await oldRows.stored(machine);
  await lab.run("node", "update", "--availability=active", standby.name);
  console.log("the database runs on the VM");
}

async function restartDaemon(): Promise<void> {
  await untilCopy(isProtected);
  console.log("the volume is protected");
  const { id, status } = await runningTask();
  await assertNeverFrozen(machine, status.container?.pid ?? assert.fail(), async () => {
    await machine.must("systemctl restart tsswarmd");
    await sleep(LEASE_MS);
    await untilCopy(isProtected);
  });
  assert.equal((await runningTask()).id, id);
  assert.deepEqual(oldRows.failures, []);
  console.log("the volume is protected after the daemon's restart");
}

async function cutPower(): Promise<void> {
  // Every row so far must then survive, including those that only the restarted daemon has replicated.
  await sleep(LOSS_MS_MAX);
  await untilCopy(isProtected);
  // No transfer is fast enough for this row, so only its fsync can save it.
  assert.ok(await oldRows.insert(machine), oldRows.failures.join(""));
  const cutMs = performance.now();
  await machine.powerOff();
  await eventually(
    async () => (await newRows.insert(standby)) || undefined,
    () => `the standby accepts a row: ${newRows.failures.at(-1)}`,
    { boundMs: 3 * OUTAGE_MS_MAX, stepMs: 1000 },
  );
  const outageMs = Math.round(performance.now() - cutMs);
  const lost = await oldRows.lost(standby);
  const lossMs = Math.round(cutMs - (lost[0] ?? assert.fail("no row is left to recover")).acknowledgedMs);
  console.log(`down for ${outageMs} ms; lost ${lost.length} of ${oldRows.acknowledged.length} rows, or ${lossMs} ms`);
  assert.ok(outageMs <= OUTAGE_MS_MAX, "the failover took too long");
  assert.ok(lossMs <= LOSS_MS_MAX, "the loss exceeds failover-max-loss");
  await amcheck(lab.lab, standby.address);
}

/** Returns the path of the snapshot with the lost writes. */
async function returnAsReplica(): Promise<string> {
  const { id } = await runningTask();
  const bootedAtMs = Date.now();
  await machine.powerOn();
  await untilCopy(({ disk }) => disk?.state === VolumeDisk_State.REPLICA && disk.replicatedAtMs > bootedAtMs);
  const { lostWrites } = await untilCopy((copy) => (copy.lostWrites?.snapshotId ?? "") !== "");
  assert.equal((await runningTask()).id, id);
  assert.equal((await machine.run("pgrep --count --exact postgres")).stdout, "0\n");
  console.log(`the VM has the replica, and the lost writes ${JSON.stringify(lostWrites)}`);
  const snapshots = await machine.tsswarm("volume", "snapshots", "data", "--format", "{{.ID}} {{.Kind}} {{.Path}}");
  return new RegExp(`^${lostWrites?.snapshotId} kept (.+)$`, "m").exec(snapshots)?.[1] ?? assert.fail(snapshots);
}

test("PostgreSQL stays through a daemon restart, fails over after a power cut, and keeps its lost rows", async () => {
  await deploy();
  const lockFile = await machine.must(`cat ${VOLUMES}/data/_data/postmaster.pid`);
  await oldRows.during(machine, () => restartDaemon().then(cutPower));
  const snapshot = await newRows.during(standby, returnAsReplica);
  await newRows.assertNoneLost(standby);
  // A server that had started after the boot, however briefly, would have written its own start time.
  assert.equal(await machine.must(`cat ${snapshot}/postmaster.pid`), lockFile);
  await machine.must(`tsswarm volume create rescued && cp -a ${snapshot}/. ${VOLUMES}/rescued/_data &&
    tsswarm run -d -p 5433:5432 -v rescued:${DATA_DIR} ${POSTGRES}`);
  await oldRows.assertNoneLost({ address: machine.address, port: 5433 });
});
