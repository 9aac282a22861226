// Tests that removed backups, and those that expire early, stay restorable until they are purged.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { SwarmError } from "../../../../../../proto/base/errors.ts";
import { RestoreTrashRequest } from "../../../../../../proto/gen/trash-control.ts";
import { collectPages } from "../../../../../../proto/rpc/pages.ts";
import type { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { HOUR_MS, database, hoursOf, passHours, reschedule, schedule } from "./support/series.ts";

const keeping = (last: number) => [schedule("@hourly", { last })];
const stored = ({ backups }: BackupCluster): number[] => backups.map(({ id }) => Number(id.slice(0, 8)));

/** It has the backups 1, 2 and 3, made at those hours. */
async function backedUp(t: TestContext): Promise<BackupCluster> {
  const cluster = await database(t, keeping(3));
  await passHours(cluster, 3);
  return cluster;
}

async function restore(cluster: BackupCluster): Promise<void> {
  await cluster.controlOf().restoreTrash(RestoreTrashRequest.create({ ref: "data" }), LOCAL);
}

test("a removed backup is hidden, survives a prune, and returns as the last one", async (t) => {
  const cluster = await backedUp(t);
  await cluster.ok("destination rm-backup disk 00000002 00000003");
  await cluster.ok("destination prune");
  assert.deepEqual(stored(cluster), [1, 2, 3]);
  assert.doesNotMatch(await cluster.ok("backups data -q"), /0000000[23]/);
  await cluster.fails("restore data --as copy --backup 00000003", /is in the trash: .*trash restore \w{12}/);
  await cluster.fails("destination rm-backup disk 00000003", /already in the trash/);
  assert.match(cluster.state("data").snapshotId, /^00000001/);
  await restore(cluster);
  assert.match(cluster.state("data").snapshotId, /^00000003/);
  // The rules keep them at first, so they expire as usual.
  await passHours(cluster, 3);
  assert.deepEqual([stored(cluster), cluster.view.trashItems.count()], [[4, 5, 6], 0]);
});

test("backups in the trash displace no others", async (t) => {
  const cluster = await backedUp(t);
  await cluster.ok("destination rm-backup disk 00000003");
  await passHours(cluster, 1);
  assert.deepEqual(hoursOf(cluster), [1, 2, 4]);
});

for (const [name, between] of [
  ["at once", []],
  ["after a break", [[]]],
] as const)
  test(`what a retention that is lowered ${name} drops goes to the trash, and stays once it is restored`, async (t) => {
    const cluster = await backedUp(t);
    for (const schedules of [...between, keeping(1)]) await reschedule(cluster, schedules);
    await cluster.pass(HOUR_MS / 2);
    await passHours(cluster, 1);
    assert.deepEqual([hoursOf(cluster), stored(cluster)], [[4], [1, 2, 3, 4]]);
    await restore(cluster);
    await passHours(cluster, 2);
    assert.deepEqual(
      [hoursOf(cluster), stored(cluster)],
      [
        [1, 2, 3, 6],
        [1, 2, 3, 6],
      ],
    );
    await reschedule(cluster, keeping(9));
    await passHours(cluster, 1);
    assert.deepEqual(cluster.state("data").restoredIds, []);
  });

test("a schedule that takes over the due backups of another deletes none of its own", async (t) => {
  const cluster = await backedUp(t);
  for (let round = 0; round < 3; round += 1) {
    cluster.silent.add("a");
    await reschedule(cluster, [schedule("* * * * *", { last: 1 })]);
    await cluster.pass(60_000);
    await reschedule(cluster, keeping(3));
    cluster.silent.clear();
    await cluster.pass(60_000);
  }
  await passHours(cluster, 1);
  assert.ok(cluster.view.trashItems.count() > 0);
  assert.deepEqual(stored(cluster).slice(0, 3), [1, 2, 3]);
});

test("backups that much smaller ones displace go to the trash", async (t) => {
  const cluster = await backedUp(t);
  cluster.backups = cluster.backups.map((each) => ({ ...each, sizeBytes: 1_000 }));
  await passHours(cluster, 4);
  assert.deepEqual(
    [hoursOf(cluster), stored(cluster)],
    [
      [5, 6, 7],
      [1, 2, 3, 5, 6, 7],
    ],
  );
});

test("a purge that fails is shown and repeated, also by a new leader", async (t) => {
  const cluster = await backedUp(t);
  await cluster.ok("destination rm-backup disk 00000001");
  const errors = async (): Promise<string[]> =>
    (await collectPages(cluster.controlOf().listTrash({ ref: "" }, LOCAL))).rows.map(({ error }) => error);
  cluster.errors.set("forget", new SwarmError("Unavailable", "no route"));
  await cluster.purgeTrash();
  assert.deepEqual([await errors(), stored(cluster)], [["no route"], [1, 2, 3]]);
  await assert.rejects(restore(cluster), /being purged/);
  cluster.errors.clear();
  cluster.errors.set("prune", new SwarmError("Unavailable", "timeout"));
  await cluster.pass(HOUR_MS / 4);
  assert.deepEqual([await errors(), stored(cluster)], [["timeout"], [2, 3]]);
  cluster.errors.clear();
  cluster.newLeader();
  await cluster.pass();
  assert.deepEqual(await errors(), []);
});

test("removing the destination deletes no backup, and empties its trash", async (t) => {
  const cluster = await backedUp(t);
  await cluster.ok("destination rm-backup disk 00000001");
  await reschedule(cluster, []);
  await cluster.ok("destination rm disk");
  assert.deepEqual([stored(cluster), cluster.view.trashItems.count()], [[1, 2, 3], 0]);
});
