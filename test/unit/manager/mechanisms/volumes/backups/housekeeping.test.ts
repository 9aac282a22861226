// The leader's housekeeping of a destination: checks, damage, a full destination, removals, and waiting for restores.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";
import { abortable } from "../../../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../../../proto/base/errors.ts";
import { RepositoryDamage } from "../../../../../../proto/gen/backup-specs.ts";
import { RestoreHold } from "../../../../../../proto/gen/objects.ts";
import { RecoveredVolume, Recovery } from "../../../../../../proto/gen/recovery.ts";
import { type VolumeJobStatus, VolumeJobStatus_State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { damageMark } from "../../../../../../proto/model/volume/damage.ts";
import { REPOSITORY_BUSY } from "../../../../../../proto/model/volume/repository.ts";
import { backupFailed, backupOverdue } from "../../../../../../proto/model/monitoring/volume-conditions.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const BUSY = new SwarmError("Unavailable", "locked", { details: REPOSITORY_BUSY });

/** Volume data on node a has the hourly backups 1, 2 and 3. Its schedule keeps only one, so the others are about to be deleted. */
async function backedUp(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  await cluster.pass(HOUR_MS - (cluster.nowMs % HOUR_MS));
  cluster.start("db", [local("data")]);
  await cluster.ok("backup data --schedule @hourly");
  for (let hour = 0; hour < 3; hour += 1) await cluster.pass(HOUR_MS);
  await cluster.ok("backup data --schedule @hourly --keep-last 1 --yes");
  // Otherwise they would go to the trash, which trash.test.ts covers.
  cluster.commit((tx) => tx.backupStates.update({ ...cluster.state("data"), shortenedAtMs: undefined }));
  return cluster;
}

const numbers = ({ listed }: BackupCluster): number[] => listed.map(({ id }) => Number(id.slice(0, 8)));
const callsOf = ({ calls }: BackupCluster, name: string): string[] => calls.filter((call) => call.startsWith(name));

function alertOf({ nowMs, view }: BackupCluster): string {
  const check = CATALOG.alertChecks.find(({ event }) => event === "backup-damaged") ?? assert.fail();
  const finding = check.find(view, view.backupDestinations.all()[0]?.id ?? "", nowMs);
  return typeof finding === "string" ? finding : finding.reason;
}

function loseData(cluster: BackupCluster, number: number): void {
  const backupIds = [damageMark(String(number).padStart(8, "0").padEnd(64, "f"))];
  cluster.damage = RepositoryDamage.create({ summary: "data is missing", backupIds });
  cluster.isIndexSound = false;
}

async function report(cluster: BackupCluster, status: Partial<VolumeJobStatus>): Promise<void> {
  const job = cluster.view.volumeJobs.all()[0] ?? assert.fail("there is no job");
  cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, ...status } }));
  await cluster.pass();
}

async function failNextBackup(cluster: BackupCluster, repositoryTrouble: string): Promise<void> {
  cluster.silent.add("a");
  await cluster.pass(HOUR_MS);
  await report(cluster, { state: VolumeJobStatus_State.FAILED, error: "no", repositoryTrouble });
  cluster.silent.clear();
}

test("checks run weekly with a rotating share, under any leader, until they are changed or turned off", async (t) => {
  const cluster = await BackupCluster.open(t);
  const days = async (count: number): Promise<string[]> => {
    cluster.calls.length = 0;
    for (let day = 0; day < count; day += 1) {
      cluster.newLeader();
      await cluster.pass(DAY_MS);
    }
    return callsOf(cluster, "findDamage").map((call) => call.replace("findDamage ", ""));
  };
  assert.deepEqual(await days(21), ["1/10", "2/10", "3/10"]);
  await cluster.ok("destination check --schedule @daily --read-data 50%");
  assert.deepEqual(await days(3), ["2/2", "1/2", "2/2"]);
  await cluster.fails("destination check disk --schedule soon", /invalid schedule/);
  await cluster.ok("destination check disk --schedule none");
  assert.deepEqual(await days(8), []);
});

test("damage fails the check, raises an alert, marks the backup and replaces it as the last one", async (t) => {
  const cluster = await backedUp(t);
  loseData(cluster, 3);
  const { code, out } = await cluster.cli("destination check");
  assert.equal(code, 1);
  assert.match(out, /Damaged backup: 00000003/);
  await cluster.ok("destination update disk");
  assert.match(alertOf(cluster), /data is missing, which affects 1 of its backups/);
  assert.match(await cluster.ok("destination ls"), /is damaged/);
  assert.match(cluster.state("data").snapshotId, /^00000002/);
  assert.match(cluster.state("data").error, /backup 00000003 is damaged or gone/);
  await cluster.ok("restore data --as copy");
  assert.match(cluster.view.volumeRestores.all()[0]?.snapshotId ?? "", /^00000002/);
  await cluster.fails("destination rm-backup disk 00000001 00000002", /no good backup left/);
  cluster.damage = undefined;
  await cluster.pass(DAY_MS);
  assert.equal(alertOf(cluster), "well");
});

test("a check that cannot finish raises the alert, and its share is read the next day", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.errors.set("findDamage", new SwarmError("Unavailable", "no route"));
  await cluster.fails("destination check", /no route/);
  assert.match(alertOf(cluster), /the check failed: no route/);
  cluster.errors.clear();
  await cluster.pass(DAY_MS);
  assert.deepEqual(callsOf(cluster, "findDamage"), ["findDamage 1/10", "findDamage 1/10"]);
  assert.equal(alertOf(cluster), "well");
});

test("a backup that finds data missing starts a repair, which a new leader finishes", async (t) => {
  const cluster = await backedUp(t);
  loseData(cluster, 3);
  cluster.errors.set("repairIndex", BUSY);
  await failNextBackup(cluster, "damaged");
  assert.match(alertOf(cluster), /data is missing;/);
  cluster.errors.clear();
  cluster.newLeader();
  await cluster.pass();
  assert.ok(cluster.isIndexSound);
  assert.match(alertOf(cluster), /affects 1/);
});

test("a restore that meets unknown damage starts a check of all the data", async (t) => {
  const cluster = await backedUp(t);
  cluster.silent.add("b");
  await cluster.ok("restore data --as copy --node host-b --detach");
  await report(cluster, { state: VolumeJobStatus_State.FAILED, error: "no", repositoryTrouble: "damaged" });
  assert.deepEqual(callsOf(cluster, "findDamage"), ["findDamage 1/1"]);
});

test("a damaged backup that an older node reports as good displaces no good one", async (t) => {
  const cluster = await backedUp(t);
  loseData(cluster, 4);
  await cluster.pass(HOUR_MS);
  assert.deepEqual(numbers(cluster), [1, 2, 3, 4]);
  await cluster.ok("destination prune");
  assert.deepEqual(numbers(cluster), [3, 4]);
});

test("a full destination gets retention and a prune although the backup failed", async (t) => {
  const cluster = await backedUp(t);
  await cluster.ok("backup data");
  await failNextBackup(cluster, "full");
  assert.deepEqual(numbers(cluster), [3, 4]);
  assert.equal(callsOf(cluster, "prune").length, 1);
  cluster.errors.set("storeState", new SwarmError("ResourceExhausted", "full", { details: { repository: "full" } }));
  await cluster.fails("backup --cluster-state", /full/);
  assert.equal(callsOf(cluster, "prune").length, 2);
});

test("retention waits for a restore, and a restore interrupts a prune, which is repeated", async (t) => {
  const cluster = await backedUp(t);
  const restore = (): Promise<string> => cluster.ok("restore data --as copy --node host-b --detach");
  cluster.silent.add("b");
  await cluster.pass(50 * MINUTE_MS);
  await restore();
  await cluster.pass(10 * MINUTE_MS);
  assert.deepEqual(numbers(cluster), [1, 2, 3, 4]);
  const prunes: AbortSignal[] = [];
  cluster.whilePruning = (signal) => abortable(new Promise(() => void prunes.push(signal)), signal);
  const afterAMinute = async (): Promise<boolean[]> => {
    await cluster.pass(MINUTE_MS);
    return prunes.map(({ aborted }) => aborted);
  };
  await cluster.ok("restore copy --cancel");
  assert.deepEqual(await afterAMinute(), [false]);
  assert.deepEqual(numbers(cluster), [4]);
  await restore();
  assert.deepEqual(await afterAMinute(), [true]);
  await cluster.ok("restore copy --cancel");
  assert.deepEqual(await afterAMinute(), [true, false]);
});

test("retention waits for a restore test", async (t) => {
  const cluster = await backedUp(t);
  cluster.silent.add("b");
  cluster.changeNode("b", (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  await cluster.pass(55 * MINUTE_MS);
  await cluster.ok("restore data --test --node host-b --detach");
  await cluster.pass(5 * MINUTE_MS);
  assert.deepEqual(numbers(cluster), [1, 2, 3, 4]);
  await report(cluster, { state: VolumeJobStatus_State.SUCCEEDED });
  await cluster.pass(MINUTE_MS);
  assert.deepEqual(numbers(cluster), [4]);
});

test("a recovery spares only the volumes that it awaits, and a rehearsal rejects all housekeeping", async (t) => {
  const cluster = await backedUp(t);
  const recover = (recovery: Recovery): unknown =>
    cluster.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, recovery })));
  const awaitVolume = (name: string): unknown => {
    const volume = RecoveredVolume.fromPartial({ name, hostname: "gone", backup: { id: "1" } });
    return recover({ ...Recovery.create(), volumes: [volume] });
  };
  awaitVolume("data");
  await cluster.ok("destination prune");
  await cluster.fails("destination rm-backup disk 00000001", /volume data is not recovered yet/);
  assert.deepEqual(numbers(cluster), [1, 2, 3]);
  awaitVolume("logs");
  await cluster.pass(7 * DAY_MS);
  assert.deepEqual([numbers(cluster), callsOf(cluster, "findDamage").length], [[4], 1]);
  recover(Recovery.create({ rehearsal: true }));
  for (const command of ["check", "prune", "unlock", "rm-backup disk 00000001"])
    await cluster.fails(`destination ${command}`, /rehearsal/);
});

test("a command says that it waits for a restored state, and removes nothing after it has given up", async (t) => {
  const cluster = await backedUp(t);
  const hold = (restore: RestoreHold | undefined): unknown =>
    cluster.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, restore })));
  hold(RestoreHold.create({ restoredAtMs: cluster.nowMs, nodeId: "a", unreportedNodeIds: ["b"] }));
  const command = cluster.fails("destination prune disk", /Waiting: the cluster's restored state/);
  for (let minute = 0; minute < 50; minute += 1) await cluster.pass(MINUTE_MS);
  await command;
  hold(undefined);
  await cluster.pass(MINUTE_MS);
  assert.deepEqual(numbers(cluster), [1, 2, 3]);
});

test("removing backups corrects the last one, and needs force for the only good one", async (t) => {
  const cluster = await backedUp(t);
  await cluster.fails("destination rm-backup disk 00000003 0000dead", /has no backup 0000dead/);
  await cluster.fails("destination rm-backup disk latest", /invalid backup "latest"/);
  await cluster.fails("destination rm-backup tape 00000003", /tape does not exist/);
  assert.match(await cluster.ok("destination rm-backup disk 00000003"), /Removed 1 backup\./);
  assert.match(cluster.state("data").snapshotId, /^00000002/);
  await cluster.fails("destination rm-backup disk 00000001 00000002", /add --force/);
  assert.deepEqual(numbers(cluster), [1, 2]);
  await cluster.ok("destination rm-backup disk 00000001 00000002 --force");
  assert.partialDeepStrictEqual(cluster.state("data"), { snapshotId: "", succeededAtMs: 0 });
});

test("force removes locks beside a backup that waits for one, but not beside one that writes", async (t) => {
  const cluster = await backedUp(t);
  cluster.silent.add("a");
  await cluster.pass(HOUR_MS);
  await cluster.fails("destination unlock --force", /needs the name/);
  await cluster.fails("destination unlock disk --force", /volume data is in progress/);
  await cluster.ok("destination unlock");
  await report(cluster, { state: VolumeJobStatus_State.RUNNING, error: "locked" });
  await cluster.ok("destination unlock disk --force");
  assert.deepEqual(callsOf(cluster, "unlock"), ["unlock expired", "unlock all"]);
});

test("a restore that a lost node was installing keeps only its own backup", async (t) => {
  const cluster = await backedUp(t);
  cluster.silent.add("b");
  await cluster.ok("restore data --backup 00000001 --as copy --node host-b --detach");
  for (const job of cluster.view.volumeJobs.all()) {
    const done = job.work?.$case === "reserve" ? { doneBytes: 1 } : { state: VolumeJobStatus_State.SUCCEEDED };
    cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, ...done } }));
  }
  await cluster.pass();
  cluster.lose("b");
  await cluster.pass(HOUR_MS);
  assert.deepEqual([numbers(cluster), callsOf(cluster, "prune").length], [[1, 4], 1]);
});

test("retention keeps the last copy of an image, and an alert fires, until a backup lacks none", async (t) => {
  const cluster = await BackupCluster.open(t);
  await cluster.ok("backup --cluster-state --schedule @hourly");
  for (let hour = 0; hour < 3; hour += 1) await cluster.pass(HOUR_MS);
  const missingImages = [{ digest: "sha256:1", name: "app:1", backupId: cluster.backups[0]?.id ?? "" }];
  cluster.commit((tx) => tx.backupStates.update({ ...cluster.state(""), missingImages }));
  await cluster.ok("backup --cluster-state --schedule @hourly --keep-last 1 --yes");
  await cluster.ok("destination prune");
  assert.deepEqual(numbers(cluster), [1, 3]);
  assert.match(JSON.stringify(backupFailed(cluster.state(""))), /lacks images .*app:1/);
  assert.equal(backupOverdue(cluster.state(""), cluster.nowMs), "well");
  assert.match(JSON.stringify(backupOverdue(cluster.state(""), cluster.nowMs + 3 * HOUR_MS)), /it was due at/);
  await cluster.pass(HOUR_MS);
  assert.deepEqual(numbers(cluster), [4]);
  assert.equal(backupFailed(cluster.state("")), "well");
});

test("retention fails at once while the extent of the damage is unknown", async (t) => {
  const cluster = await backedUp(t);
  cluster.damage = RepositoryDamage.create({ summary: "data is missing", isPartial: true });
  await cluster.cli("destination check");
  await cluster.fails("destination prune", /no check has found out/);
  assert.deepEqual(numbers(cluster), [1, 2, 3]);
});

test("the steps of a cleanup share one deadline", async (t) => {
  const cluster = await backedUp(t);
  cluster.errors.set("forget", BUSY).set("prune", BUSY);
  const command = cluster.fails("destination prune", /locked/);
  for (let minute = 0; minute < 50; minute += 1) await cluster.pass(MINUTE_MS);
  await command;
  assert.equal(callsOf(cluster, "prune").length, 1);
});
