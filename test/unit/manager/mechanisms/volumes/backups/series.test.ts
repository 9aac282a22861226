// When a volume's backups begin a new series, what that reports, and which series a restore uses.

import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";
import { chooseBackup, requireChosen } from "../../../../../../manager/features/volume-backups/choose.ts";
import { createControl } from "../../../../../../manager/control/create-control.ts";
import { originOf, restoredOrigin, withNewOrigin } from "../../../../../../manager/mechanisms/volumes/origin.ts";
import type { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { COMPLETE, MoveCluster } from "../../../../../support/clusters/move-cluster.ts";
import { LOCAL, clientOf } from "../../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../../support/cli/run-command.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";
import {
  EMPTY_STARTS,
  database,
  hoursOf,
  passHours,
  reportData,
  reschedule,
  schedule,
  whileStopped,
} from "./support/series.ts";

const HOURLY = schedule("@hourly", { daily: 7 });

function alertsOf(cluster: BackupCluster, volume = "data"): readonly string[] {
  const id = cluster.view.backupStates.byVolume(volume)[0]?.id ?? "";
  return CATALOG.alertChecks
    .filter(({ event, find }) => event.startsWith("backup-") && find(cluster.view, id, cluster.nowMs) !== "well")
    .map(({ event }) => event);
}

async function followed({ deps }: BackupCluster): Promise<number> {
  const query = { volume: "data", destination: "", backupRef: "", followsState: true };
  return Number(requireChosen(await chooseBackup(deps, query, LOCAL.signal)).backup.id.slice(0, 8));
}

/** Backup 1 has the real data on a, and backup 2 what the service created elsewhere. */
async function restarted(t: TestContext): Promise<BackupCluster> {
  const cluster = await database(t, [HOURLY]);
  await passHours(cluster, 1);
  await whileStopped(cluster, () => cluster.ok("forget data --force"));
  await passHours(cluster, 1);
  return cluster;
}

for (const [name, startEmpty] of EMPTY_STARTS)
  test(`${name} begins a series, and the earlier one stays`, async (t) => {
    const cluster = await database(t, [HOURLY]);
    await passHours(cluster, 2);
    assert.deepEqual(alertsOf(cluster), []);
    await startEmpty(cluster);
    assert.deepEqual(alertsOf(cluster), ["backup-series"]);
    cluster.newLeader();
    await passHours(cluster, 3);
    assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [[2, 5], ["backup-series"]]);
    await cluster.fails("restore data --as copy", /several series.*--backup.* 00000005 .* 00000002 /);
  });

test("a failover, and a directory that is put back, continue the series", async (t) => {
  const [sized, plain] = [await database(t, [HOURLY], replicated("data")), await database(t, [HOURLY])];
  for (const cluster of [sized, plain]) await passHours(cluster, 1);
  await whileStopped(sized, (home) => {
    sized.lose(home);
    sized.failover("data", { force: true });
  });
  for (const report of [{ createdAtMs: 1 }, { present: false }, { createdAtMs: 1 }]) reportData(plain, "a", report);
  for (const cluster of [sized, plain]) {
    await passHours(cluster, 1);
    assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [[2], []]);
  }
});

test("a failover to a replica that missed a restore begins a series", async (t) => {
  const cluster = await database(t, [HOURLY], replicated("data"));
  await passHours(cluster, 1);
  cluster.silent.add("b").add("c");
  await whileStopped(cluster, () => cluster.ok("restore data --overwrite"));
  await passHours(cluster, 1);
  await whileStopped(cluster, (home) => {
    cluster.lose(home);
    cluster.failover("data", { force: true });
    cluster.silent.clear();
  });
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [1, 2, 3]);
});

test("a move there and back continues the series", () => {
  const cluster = new MoveCluster();
  cluster.start("db", [local("data")]);
  const originOn = (id: string): string => originOf(cluster.view.volumes.get(`${id}.data`) ?? assert.fail(id));
  const origin = originOn("a");
  for (const id of ["b", "a"]) {
    cluster.reach(cluster.move("data", id), COMPLETE);
    cluster.settle();
    assert.equal(originOn(id), origin);
  }
});

test("a pending backup of a volume that is created again goes to the new series", async (t) => {
  const cluster = await database(t, [HOURLY]);
  await passHours(cluster, 1);
  cluster.silent.add("a");
  await passHours(cluster, 1);
  for (const createdAtMs of [1, 2]) reportData(cluster, "a", { createdAtMs });
  await cluster.pass();
  cluster.silent.clear();
  await cluster.pass();
  assert.equal(new Set(cluster.backups.map(({ series }) => series)).size, 2);
});

test("a rebuilt cluster finds the earlier series after its first backup", async (t) => {
  const cluster = await database(t, [HOURLY]);
  cluster.addBackup({ volume: "data", series: "lost", clusterId: "lost" });
  await passHours(cluster, 2);
  assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [[0, 2], ["backup-series"]]);
  await cluster.fails("backup data --dismiss-alerts", /requires the admin role/, "shop");
  await cluster.ok("backup data --dismiss-alerts");
  await passHours(cluster, 1);
  assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [[0, 3], []]);
  await cluster.fails("backup data --dismiss-alerts", /has no alert/);
});

test("a restore settles the choice, and expires nothing that was made before it", async (t) => {
  const cluster = await restarted(t);
  assert.equal(await followed(cluster), 2);
  await whileStopped(cluster, () => cluster.ok("restore data --overwrite --backup 00000001"));
  assert.equal(await followed(cluster), 1);
  await passHours(cluster, 2);
  assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [[1, 2, 4], []]);
  assert.match(await cluster.ok("restore data --as copy"), /from backup 00000004/);
});

test("a recovery ignores an empty start after the state was saved, but follows a restore", async (t) => {
  const cluster = await database(t, [HOURLY]);
  await passHours(cluster, 1);
  const copy = cluster.view.volumes.get("a.data") ?? assert.fail();
  cluster.addBackup({ volume: "data", series: `own.${withNewOrigin(copy, cluster.nowMs).origin}` });
  assert.equal(await followed(cluster), 1);
  cluster.addBackup({ volume: "data", series: `own.${restoredOrigin(copy, cluster.nowMs)}` });
  assert.equal(await followed(cluster), 3);
});

test("returning to the earlier copy continues its series", async (t) => {
  const cluster = await restarted(t);
  await whileStopped(cluster, () => cluster.use("data", "a"));
  assert.equal(await followed(cluster), 1);
  await passHours(cluster, 1);
  assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [[2, 3], []]);
});

test("on a terminal, a restore asks for the series and has no default", async (t) => {
  const cluster = await restarted(t);
  const answer = async (text: string): Promise<number> => {
    const stdin = Object.assign(Readable.from([text]), { isTTY: true });
    const stdout = Object.assign(new PassThrough(), { isTTY: true });
    const control = clientOf(createControl(cluster.deps));
    return (await runCommand(["volume", "restore", "data", "--as", "copy", "-d"], { control, stdin, stdout })).code;
  };
  assert.deepEqual([await answer("\n"), await answer("3\n"), await answer("2\n")], [1, 1, 0]);
  assert.deepEqual(
    cluster.view.volumeRestores.all().map(({ snapshotId }) => snapshotId),
    [cluster.backups[0]?.id],
  );
});

test("a schedule that ends warns, and alerts while its volume is in use", async (t) => {
  const cluster = await database(t, [HOURLY]);
  assert.match(await reschedule(cluster, [schedule("@daily", {})]), /"@hourly" of volume data to disk is replaced/);
  assert.deepEqual(alertsOf(cluster), []);
  const { err } = await runCommand(["service", "rm", "db"], { control: clientOf(createControl(cluster.deps)) });
  assert.match(err, /service db: the backup schedule "@daily" of volume data to disk ends/);
  await passHours(cluster, 2);
  assert.deepEqual(alertsOf(cluster), []);
  cluster.start("heir", [local("data")]);
  assert.deepEqual(alertsOf(cluster), ["backup-unscheduled"]);
  for (const [subject, volume] of [
    ["data", "data"],
    ["--cluster-state", ""],
  ]) {
    await cluster.ok(`backup ${subject} --schedule @daily`);
    assert.deepEqual(alertsOf(cluster, volume), []);
    assert.match((await cluster.cli(`backup ${subject} --schedule @weekly`)).err, /"@daily" .* is replaced/);
    assert.match((await cluster.cli(`backup ${subject} --schedule none`)).err, /"@weekly" .* ends/);
    assert.deepEqual(alertsOf(cluster, volume), ["backup-unscheduled"]);
    await cluster.ok(`backup ${subject} --dismiss-alerts`);
    assert.deepEqual(alertsOf(cluster, volume), []);
  }
});

/** As a 0.3.0 manager does. */
function dropOrigins(cluster: BackupCluster): void {
  cluster.commit((tx) => {
    for (const copy of tx.volumes.all())
      tx.volumes.update({ ...copy, origin: undefined, restoredFrom: undefined, createdAtMs: undefined });
    for (const { id } of tx.volumeRestores.all()) tx.volumeRestores.remove(id);
    tx.backupStates.update({ ...cluster.state("data"), origin: "", earlier: undefined });
  });
}

test("a volume whose origin is dropped does not return to its first series", async (t) => {
  for (const isRestore of [true, false]) {
    const cluster = await database(t, [HOURLY]);
    await passHours(cluster, 2);
    const report = { createdAtMs: cluster.nowMs + 1_000 };
    if (isRestore) await whileStopped(cluster, () => cluster.ok("restore data --overwrite"));
    else reportData(cluster, "a", report);
    dropOrigins(cluster);
    if (isRestore) cluster.setDisk("a.other", {});
    else reportData(cluster, "a", report);
    await passHours(cluster, 2);
    assert.deepEqual(hoursOf(cluster), [2, 4]);
    assert.notEqual(cluster.backups[0]?.series, cluster.backups[1]?.series);
  }
});

test("nothing expires until the node reports a creation time, and then nothing older", async (t) => {
  for (const isRecreated of [true, false]) {
    const cluster = await database(t, [HOURLY]);
    const createdAtMs = cluster.nowMs + (isRecreated ? 60_000 : 0);
    cluster.reportsCreation = false;
    reportData(cluster, "a", {});
    cluster.addBackup({ volume: "data" });
    await passHours(cluster, 2);
    assert.deepEqual(hoursOf(cluster), [0, 1, 2]);
    cluster.reportsCreation = true;
    reportData(cluster, "a", { createdAtMs });
    await passHours(cluster, 1);
    assert.deepEqual([hoursOf(cluster), alertsOf(cluster)], [isRecreated ? [0, 3] : [3], []]);
  }
});

test("removing the last good backup of an earlier series needs --force", async (t) => {
  const cluster = await restarted(t);
  await cluster.fails("destination rm-backup disk 00000001", /no good backup left in the series of 00000001/);
  await cluster.ok("destination rm-backup disk 00000001 --force");
  assert.deepEqual(hoursOf(cluster), [2]);
});

test("a service may repeat a schedule only without a command", async (t) => {
  const cluster = await database(t, [HOURLY]);
  const dumping = { ...HOURLY, preCommand: { args: ["dump"], service: "", timeoutMs: 0 } };
  for (const other of [HOURLY, dumping])
    await assert.rejects(reschedule(cluster, [other, dumping]), /"@hourly" to disk twice/);
  await reschedule(cluster, [HOURLY, HOURLY, { ...dumping, cron: "@daily" }]);
});
