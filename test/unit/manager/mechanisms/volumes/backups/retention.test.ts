// What each schedule keeps: its periods, its time zone, and the backups that it must leave alone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { rolledBack } from "../../../../../../manager/mechanisms/orchestrator/update/status.ts";
import { quoted } from "../../../../../../proto/model/note.ts";
import { BACKUP_SCHEDULES } from "../../../../../../manager/lifecycle/migrations/backup-states.ts";
import { migrateState } from "../../../../../../manager/lifecycle/migrations/run.ts";
import { expiredBackups } from "../../../../../../manager/mechanisms/volumes/backups/retention.ts";
import type { BackupRetention } from "../../../../../../proto/gen/backup-specs.ts";
import { BackupState, ScheduleState } from "../../../../../../proto/gen/backups.ts";
import type { StoredBackup } from "../../../../../../proto/model/volume/repository.ts";
import type { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { database, hoursOf, passHours, reschedule, schedule, whileStopped } from "./support/series.ts";

const HOURLY = schedule("@hourly", { last: 1 });
const RARE = schedule("0 */4 * * *", { last: 2 });

function backup(time: string, changes: Partial<StoredBackup> = {}): StoredBackup {
  return {
    id: time,
    kind: "volume",
    createdAtMs: Date.parse(`${time}Z`),
    volume: "db",
    stack: "shop",
    node: "w1",
    clusterId: "c1",
    series: "own.o1.s1",
    sizeBytes: 9,
    entries: 2,
    capacityBytes: 0,
    ...changes,
  };
}

function kept(backups: readonly StoredBackup[], keep: Partial<BackupRetention>, zone?: string): readonly string[] {
  const schedules = [{ ...ScheduleState.create({ id: "s1" }), schedule: schedule("@daily", keep, zone) }];
  const state = { ...BackupState.create({ volume: "db", origin: "o1" }), schedules };
  const expired = expiredBackups(backups, {
    state,
    repository: { series: "own" },
    nowMs: Date.parse("2025-01-07T00:00Z"),
  });
  return backups.filter((each) => !expired.includes(each)).map(({ id }) => id);
}

/** Leaves the state and the repository as a 0.3.0 leader would have, and elects a new one. */
async function upgrade(cluster: BackupCluster): Promise<void> {
  cluster.backups = cluster.backups.map((each) => ({ ...each, series: "own", node: `host-${each.node}` }));
  cluster.commit((tx) => {
    tx.backupStates.update({ ...cluster.state("data"), schedules: [], origin: "" });
    for (const each of tx.clusters.all()) tx.clusters.update({ ...each, migratedLevel: undefined });
  });
  await migrateState(cluster.store, [BACKUP_SCHEDULES]);
  cluster.newLeader();
  await cluster.pass();
}

test("retention keeps the newest backup of each period that has one", () => {
  const [monday, earlier, sunday, newYear, december, june] = [
    ...["2025-01-06T00:30", "2025-01-06T00:00", "2025-01-05T23:59"],
    ...["2025-01-01T12:00", "2024-12-30T12:00", "2024-06-01T12:00"],
  ] as const;
  const all = [monday, earlier, sunday, newYear, december, june].map((time) => backup(time));
  assert.equal(kept(all, {}).length, 6);
  assert.deepEqual(kept(all, { last: 2 }), [monday, earlier]);
  assert.deepEqual(kept(all, { hourly: 2 }), [monday, sunday]);
  assert.deepEqual(kept(all, { daily: 3 }), [monday, sunday, newYear]);
  assert.deepEqual(kept(all, { weekly: 3 }), [monday, sunday, june]);
  assert.deepEqual(kept(all, { monthly: 9 }), [monday, december, june]);
  assert.deepEqual(kept(all, { yearly: 2, last: 2 }), [monday, earlier, december]);
});

test("a backup of another kind neither displaces a good one nor is removed by it", () => {
  const [newer, older] = ["2025-01-06T00:00", "2025-01-05T00:00"] as const;
  for (const other of [
    ...["other.o1.s1", "own.o2.s1", "own.o1.s2", "own.o1", "own"].map((series) => ({ series })),
    { stack: "" },
    { volume: "db2" },
  ]) {
    assert.deepEqual(kept([backup(newer, other), backup(older)], { last: 1 }), [newer, older]);
    assert.deepEqual(kept([backup(newer), backup(older, other)], { last: 1 }), [newer, older]);
  }
  assert.equal(kept([backup("2031-01-01T00:00"), backup(newer)], { last: 1 }).length, 2, "from a wrong clock");
});

test("empty and damaged backups expire, but displace no good one", () => {
  const [newest, middle, good] = ["2025-01-06T00:00", "2025-01-05T00:00", "2025-01-04T00:00"] as const;
  for (const bad of [{ entries: 0 }, { isDamaged: true }])
    assert.deepEqual(kept([backup(newest, bad), backup(middle, bad), backup(good)], { last: 1 }), [newest, good]);
});

test("the hour that daylight saving repeats counts twice, and its day once", () => {
  const times = ["2024-10-27T22:30", "2024-10-27T01:30", "2024-10-27T00:30", "2024-10-26T22:30", "2024-10-26T21:30"];
  const all = times.map((time) => backup(time));
  assert.deepEqual(kept(all, { hourly: 9 }, "Europe/Berlin"), times);
  assert.deepEqual(kept(all, { daily: 9 }, "Europe/Berlin"), [times[0], times[4]]);
});

test("a schedule runs in its time zone", async (t) => {
  const request = schedule("0 12 * * *", { last: 1 }, "Asia/Tokyo");
  const cluster = await database(t, [request]);
  await passHours(cluster, 13);
  assert.deepEqual(hoursOf(cluster), [3]);
  await cluster.fails("backup data --schedule @daily --schedule-time-zone Mars", /invalid time zone "Mars"/);
  await cluster.fails("backup data --schedule-time-zone UTC", /needs a --schedule/);
  assert.match(await cluster.ok("backup data --schedule @daily --schedule-time-zone Asia/Tokyo"), /T15:00:00Z/);
});

test("schedules count their own backups, share one when due together, and keep them when they end", async (t) => {
  const cluster = await database(t, [HOURLY, RARE]);
  await passHours(cluster, 14);
  assert.deepEqual([hoursOf(cluster), cluster.state("data").runs], [[8, 12, 14], 14]);
  assert.match(await cluster.ok("backups --schedules"), /@hourly, 0 \S+ \* \* \* +last 1; last 2 /);
  assert.match(await reschedule(cluster, [HOURLY]), /"0 \*\/4 \* \* \*" of volume data to disk ends/);
  await passHours(cluster, 3);
  assert.deepEqual(hoursOf(cluster), [8, 12, 17]);
});

test("a service's shorter retention applies to its earlier backups, but not to the admin's", async (t) => {
  const cluster = await database(t, [schedule("@hourly", { last: 9 })]);
  await cluster.ok("backup data --schedule @hourly --keep-last 3");
  await passHours(cluster, 5);
  assert.equal(await reschedule(cluster, [HOURLY]), "");
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [4, 5, 6]);
});

test("an admin's schedule keeps fewer backups only once that is confirmed", async (t) => {
  const cluster = await database(t, []);
  await cluster.ok("backup data --schedule @hourly");
  await passHours(cluster, 3);
  const lower = "backup data --schedule @hourly --keep-last 1";
  await cluster.fails(lower, /would keep last 1 instead of all, .*\n.*add --yes/);
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [1, 2, 3, 4]);
  await cluster.ok(`${lower} --yes`);
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [5]);
  await cluster.ok("backup data --schedule @hourly --keep-last 2");
});

test("an admin's schedule that returns after a break keeps fewer backups only once that is confirmed", async (t) => {
  const cluster = await database(t, []);
  await cluster.ok("backup data --schedule @hourly --keep-last 5");
  await passHours(cluster, 3);
  await cluster.ok("backup data --schedule none");
  await passHours(cluster, 1);
  const lower = "backup data --schedule @hourly --keep-last 1";
  await cluster.fails(lower, /would keep last 1 instead of last 5, .*\n.*add --yes/);
  await cluster.ok("backup data --schedule @daily --keep-last 1");
  await passHours(cluster, 1);
  await cluster.fails(lower, /would keep last 1 instead of last 5/);
  assert.deepEqual(hoursOf(cluster), [1, 2, 3]);
  await cluster.ok(`${lower} --yes`);
  await cluster.ok(lower);
  await passHours(cluster, 1);
  assert.deepEqual([hoursOf(cluster), cluster.state("data").endedSchedules.length], [[6], 1]);
});

test("a schedule that returns without a record of its retention leaves its earlier backups", async (t) => {
  const cluster = await database(t, [schedule("@hourly", { last: 5 })]);
  await passHours(cluster, 3);
  await reschedule(cluster, []);
  // As if it had ended under 0.4.0.
  cluster.commit((tx) => tx.backupStates.update({ ...cluster.state("data"), endedSchedules: [] }));
  await passHours(cluster, 1);
  await reschedule(cluster, [HOURLY]);
  await passHours(cluster, 2);
  assert.deepEqual(hoursOf(cluster), [1, 2, 3, 6]);
  await reschedule(cluster, []);
  await reschedule(cluster, [HOURLY]);
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [1, 2, 3, 7]);
});

test("an automatic rollback to an older version keeps as many backups as before the failed update", async (t) => {
  const service = (await database(t, [HOURLY])).service("db");
  const longer = { ...service.spec, backups: { schedules: [schedule("@hourly", { last: 9 })] } };
  const failed = { ...service, spec: longer, previousSpec: longer, workingSpec: service.spec };
  const back = rolledBack(failed, quoted("failed"), { now: 0, whyNoRollback: () => undefined });
  assert.deepEqual([back.kind, back.service.spec.backups], ["rollBack", longer.backups]);
});

test("a manual backup of the cluster's state never expires", async (t) => {
  const cluster = await database(t, []);
  await cluster.ok("backup --cluster-state --schedule @hourly --keep-last 1");
  await cluster.ok("backup --cluster-state");
  await passHours(cluster, 3);
  assert.deepEqual(hoursOf(cluster), [0, 3]);
});

test("backups from 0.3.0 are kept like manual ones, and restore without a question", async (t) => {
  const cluster = await database(t, [schedule("@hourly", { last: 3 }), RARE]);
  await passHours(cluster, 10);
  await upgrade(cluster);
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [4, 8, 9, 10, 11]);
  assert.match(await cluster.ok("restore data --as copy"), /from backup 00000011/);
  await passHours(cluster, 5);
  assert.deepEqual(hoursOf(cluster), [4, 8, 9, 10, 12, 14, 15, 16]);
});

test("a backup that was due under 0.3.0 is made after the upgrade", async (t) => {
  const cluster = await database(t, [RARE]);
  await passHours(cluster, 4);
  const count = cluster.backups.length;
  cluster.nowMs += 5 * 3_600_000;
  await upgrade(cluster);
  assert.equal(cluster.backups.length, count + 1);
});

test("backups from 0.3.0 outlast the end of a schedule and an empty start", async (t) => {
  for (const isEmptyStart of [false, true]) {
    const cluster = await database(t, [HOURLY, RARE]);
    await passHours(cluster, 5);
    await upgrade(cluster);
    await (isEmptyStart
      ? whileStopped(cluster, () => cluster.ok("forget data --force"))
      : reschedule(cluster, [HOURLY]));
    await passHours(cluster, 12);
    assert.deepEqual(hoursOf(cluster).slice(0, 2), [4, 5]);
  }
});
