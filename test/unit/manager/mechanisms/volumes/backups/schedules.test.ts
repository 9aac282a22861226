// Scheduled backups: when they run, how they fail, and what retention removes afterwards.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { BackupPass } from "../../../../../../manager/mechanisms/volumes/backups/backup-pass.ts";
import { lastBackupOf } from "../../../../../../manager/mechanisms/volumes/backups/last-backup.ts";
import { SwarmError } from "../../../../../../proto/base/errors.ts";
import { BackupRetention, BackupSchedule } from "../../../../../../proto/gen/backup-specs.ts";
import { RestoreHold } from "../../../../../../proto/gen/objects.ts";
import { VolumeJobStatus_State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VolumeMove, VolumeMove_Phase } from "../../../../../../proto/gen/volume-moves.ts";
import { withMeta } from "../../../../../../proto/model/service/stack.ts";
import { backupHealthOf, nextAttemptAtMs } from "../../../../../../proto/model/volume/backup-health.ts";
import { REPOSITORY_BUSY } from "../../../../../../proto/model/volume/repository.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { type SpecOptions, local } from "../../../../../support/clusters/volume-cluster.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/** Service db runs on node a with volume data, which is backed up every hour. It is a full hour, and none has run. */
async function scheduled(t: TestContext, flags = ""): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  await cluster.pass(HOUR_MS - (cluster.nowMs % HOUR_MS));
  assert.equal(cluster.start("db", [local("data")]).nodeId, "a");
  await cluster.ok(`backup data --schedule @hourly ${flags}`.trim());
  return cluster;
}

function hourly(volume: string, keep?: Partial<BackupRetention>): SpecOptions {
  const schedule = BackupSchedule.create({ volume, destination: "disk", cron: "@hourly" });
  return { backups: { schedules: [{ ...schedule, keep: keep && { ...BackupRetention.create(), ...keep } }] } };
}

test("a backup runs on the home when it is due, and missed runs become one", async (t) => {
  const cluster = await scheduled(t);
  await cluster.pass(HOUR_MS - 1);
  assert.equal(cluster.backups.length, 0);
  await cluster.pass(1);
  assert.deepEqual(
    cluster.backups.map(({ node, volume }) => `${volume} ${node}`),
    ["data a"],
  );
  await cluster.pass(5.5 * HOUR_MS);
  assert.equal(cluster.backups.length, 2);
  assert.equal(cluster.state("data").dueAtMs, cluster.nowMs + HOUR_MS / 2);
  assert.deepEqual(cluster.jobs(), []);
  assert.match(
    await cluster.ok("backups --schedules"),
    /data +disk +@hourly +all +Less than a second ago +in 30 minutes +ok/,
  );
});

test("a backup in progress is not started again by the next run or a new leader", async (t) => {
  const cluster = await scheduled(t, "--schedule */5\t*\t*\t*\t*");
  cluster.silent.add("a");
  await cluster.pass(5 * MINUTE_MS);
  const [job] = cluster.view.volumeJobs.all();
  cluster.newLeader();
  await cluster.pass(20 * MINUTE_MS);
  assert.deepEqual(cluster.view.volumeJobs.all(), [job]);
  cluster.silent.clear();
  await cluster.pass();
  assert.equal(cluster.backups.length, 1);
});

const TROUBLES: readonly (readonly [string, (cluster: BackupCluster) => unknown, RegExp])[] = [
  ["a home that is down", (cluster) => cluster.lose("a"), /is on host-a, which is down/],
  ["a removed home", (cluster) => cluster.removeNode("a"), /which was removed from the cluster/],
  ["a missing directory", (cluster) => cluster.disks.clear(), /volume data is missing on host-a/],
  ["a node without restic", (cluster) => cluster.setRestic("a", false), /install the package restic/],
  ["a failed job", (cluster) => cluster.broken.set("a", "the bucket is full"), /on node host-a: the bucket is full/],
];

for (const [name, cause, message] of TROUBLES)
  test(`${name} fails the backup and removes nothing`, async (t) => {
    const cluster = await scheduled(t, "--keep-last 1");
    for (const volume of ["data", "data"]) cluster.addBackup({ volume });
    cause(cluster);
    await cluster.pass();
    await cluster.pass(HOUR_MS);
    assert.match(cluster.state("data").error, message);
    assert.equal(backupHealthOf(cluster.state("data"), cluster.nowMs), "failed");
    assert.equal(cluster.backups.length, 2);
  });

test("a job without progress is cancelled, and a node that goes down fails it at once", async (t) => {
  const cluster = await scheduled(t);
  cluster.silent.add("a");
  await cluster.pass(HOUR_MS);
  await cluster.pass(HOUR_MS);
  assert.match(cluster.state("data").error, /host-a made no progress/);
  assert.deepEqual(cluster.jobs(), []);
  await cluster.pass(MINUTE_MS);
  assert.deepEqual(cluster.jobs(), ["backup a"]);
  cluster.lose("a");
  await cluster.pass();
  assert.equal(cluster.state("data").error, "node host-a went down");
});

test("retries back off and then follow the schedule, and a success clears the failure", async (t) => {
  const cluster = await scheduled(t);
  cluster.broken.set("a", "no");
  await cluster.pass(HOUR_MS);
  const pausesMs: number[] = [];
  for (let attempt = 0; attempt < 8; attempt += 1) {
    pausesMs.push((nextAttemptAtMs(cluster.state("data")) ?? 0) - cluster.nowMs);
    await cluster.pass(pausesMs.at(-1));
  }
  assert.deepEqual(
    pausesMs.map((ms) => ms / MINUTE_MS),
    [0.5, 1, 2, 4, 8, 16, 28.5, 60],
  );
  assert.equal(cluster.state("data").runs, 9);
  cluster.broken.clear();
  await cluster.pass(HOUR_MS);
  assert.equal(backupHealthOf(cluster.state("data"), cluster.nowMs), "ok");
});

test("a schedule is rejected if none of its backups could work", async (t) => {
  const cluster = await scheduled(t);
  await cluster.fails("backup dtaa --schedule @daily", /every scheduled backup would fail: no node has volume dtaa/);
  for (const node of ["a", "b"]) cluster.setDisk(`${node}.logs`, {});
  await cluster.pass();
  await cluster.fails("backup logs --schedule @daily", /each have their own volume logs/);
});

test("a node runs two backups at a time, and the cluster's state waits for the volumes", async (t) => {
  const cluster = await scheduled(t);
  for (const name of ["logs", "mail"]) {
    cluster.setDisk(`a.${name}`, {});
    await cluster.pass();
    await cluster.ok(`backup ${name} --schedule @hourly`);
  }
  await cluster.ok("backup --cluster-state --schedule @hourly");
  cluster.silent.add("a");
  await cluster.pass(HOUR_MS);
  assert.deepEqual(cluster.jobs(), ["backup a", "backup a"]);
  assert.equal(cluster.backups.length, 0);
  cluster.silent.clear();
  await cluster.pass();
  assert.deepEqual(
    cluster.backups.map(({ kind }) => kind),
    ["volume", "volume", "volume", "cluster"],
  );
});

test("a backup waits for a move, and one that the move interrupts is repeated without a failure", async (t) => {
  const cluster = await scheduled(t);
  cluster.silent.add("a");
  await cluster.pass(HOUR_MS);
  const move = VolumeMove.create({ id: "move", volumes: ["data"], phase: VolumeMove_Phase.FINISHING });
  const [job] = cluster.view.volumeJobs.all();
  assert.ok(job);
  // The move pass would end this move, so only the backup pass sees it.
  const pass = new BackupPass(() => "again");
  cluster.commit((tx) => {
    tx.volumeMoves.create(withMeta(move));
    tx.volumeJobs.update({ ...job, status: { ...job.status, state: VolumeJobStatus_State.FAILED, error: "sealed" } });
    for (const event of tx.eventsSince(0)) pass.observe(event);
    const runAt = (now: number) => pass.run(tx, now, 100, cluster.stallClock.read(now));
    runAt(runAt(cluster.nowMs) ?? 0);
    assert.deepEqual(tx.volumeJobs.all(), []);
    tx.volumeMoves.remove(move.id);
  });
  assert.equal(cluster.state("data").error, "");
  cluster.silent.clear();
  await cluster.pass();
  assert.equal(cluster.backups.length, 1);
});

test("no scheduled backup starts while a restored state is held", async (t) => {
  const cluster = await scheduled(t);
  const restore = RestoreHold.create({ restoredAtMs: cluster.nowMs, nodeId: "a", unreportedNodeIds: ["b"] });
  cluster.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, restore })));
  await cluster.pass(2 * HOUR_MS);
  assert.equal(cluster.backups.length, 0);
  assert.equal(backupHealthOf(cluster.state("data"), cluster.nowMs), "overdue");
});

test("a service's template covers each slot, and the history outlives it", async (t) => {
  const cluster = await BackupCluster.open(t);
  const source = "data2{{.Task.Slot}}";
  cluster.start("db", [local(source), local("other{{.Task.Slot}}")], { replicas: 2, ...hourly(source) });
  await cluster.pass(HOUR_MS);
  assert.deepEqual(cluster.backups.map(({ volume }) => volume).sort(), ["data21", "data22"]);
  await cluster.fails("destination rm disk", /in use: remove the schedules of db from the stack file/);
  cluster.removeService("db");
  await cluster.pass();
  await cluster.pass(48 * HOUR_MS);
  assert.equal(cluster.backups.length, 2);
  assert.equal(
    lastBackupOf(cluster.view, "data21")?.snapshotId,
    cluster.backups.find(({ volume }) => volume === "data21")?.id,
  );
  await cluster.ok("destination rm disk");
  assert.deepEqual(cluster.view.backupStates.all(), []);
});

test("a schedule whose destination is gone fails", async (t) => {
  const cluster = await BackupCluster.open(t);
  await cluster.ok("destination rm disk");
  cluster.start("db", [local("data")], hourly("data"));
  await cluster.pass(HOUR_MS);
  assert.match(cluster.state("data").error, /backup destination disk does not exist/);
});

test("retention spares manual backups and other stacks, and prunes daily", async (t) => {
  const cluster = await scheduled(t, "--keep-last 1");
  cluster.addBackup({ volume: "data", stack: "bank" });
  await cluster.ok("backup data");
  await cluster.ok("backup data");
  assert.equal(cluster.backups.length, 3);
  const spared = cluster.backups.map(({ id }) => id);
  const prunes = (): number => cluster.calls.filter((call) => call === "prune").length;
  for (const [ms, count] of [
    [HOUR_MS, 0],
    [HOUR_MS, 1],
    [HOUR_MS, 1],
    [23 * HOUR_MS, 2],
  ]) {
    await cluster.pass(ms);
    assert.deepEqual(
      cluster.backups.map(({ id }) => id),
      [...spared, cluster.state("data").snapshotId],
    );
    assert.equal(prunes(), count);
  }
});

test("an older leader finds the wider retention of two schedules", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [local("data")], hourly("data", { last: 1, daily: 2 }));
  await cluster.ok("backup data --schedule @daily --keep-last 3");
  assert.deepEqual(cluster.state("data").keep, BackupRetention.create({ last: 3, daily: 2 }));
  await cluster.ok("backup data --schedule @daily");
  assert.equal(cluster.state("data").keep, undefined);
});

test("retention waits for a busy repository, and any other error is a failure until it works", async (t) => {
  const cluster = await scheduled(t, "--keep-last 1");
  cluster.addBackup({ volume: "data" });
  cluster.errors.set("forget", new SwarmError("Unavailable", "locked", { details: REPOSITORY_BUSY }));
  await cluster.pass(HOUR_MS);
  assert.equal(backupHealthOf(cluster.state("data"), cluster.nowMs), "ok");
  cluster.errors.set("forget", new SwarmError("PermissionDenied", "access denied"));
  await cluster.pass(MINUTE_MS);
  assert.match(await cluster.ok("backups --schedules"), /failed +old backups could not be removed: access denied/);
  cluster.errors.clear();
  await cluster.pass(HOUR_MS);
  assert.equal(backupHealthOf(cluster.state("data"), cluster.nowMs), "ok");
  assert.equal(cluster.backups.length, 1);
});

test("a new leader applies the retention that was pending, unless the reported backup does not exist", async (t) => {
  const cluster = await scheduled(t, "--keep-last 1");
  for (const volume of ["data", "data"]) cluster.addBackup({ volume });
  cluster.errors.set("forget", new SwarmError("Unavailable", "locked", { details: REPOSITORY_BUSY }));
  await cluster.pass(HOUR_MS);
  cluster.errors.clear();
  cluster.backups.pop();
  cluster.newLeader();
  await cluster.pass();
  assert.match(cluster.state("data").cleanupError, /does not find backup 00000003/);
  assert.equal(cluster.backups.length, 2);
});

test("a backup fails while the replicas of a service that was scaled up write to several copies", async (t) => {
  const cluster = await BackupCluster.open(t);
  await cluster.pass(HOUR_MS - (cluster.nowMs % HOUR_MS));
  cluster.start("db", [local("data")], hourly("data"));
  cluster.exempt.add("db");
  cluster.scale("db", 2);
  await cluster.pass();
  await cluster.pass(HOUR_MS);
  assert.equal(cluster.backups.length, 0);
  assert.match(cluster.state("data").error, /host-a, host-b each have their own volume data/);
  await cluster.fails("backup data", /each have their own volume data/);
  cluster.scale("db", 1);
  await cluster.pass();
  await cluster.pass(HOUR_MS);
  assert.deepEqual(
    cluster.backups.map(({ node }) => node),
    [cluster.first("db").nodeId],
  );
});
