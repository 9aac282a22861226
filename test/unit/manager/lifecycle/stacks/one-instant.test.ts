// Tests that the volumes which a service writes together return to one instant, or not at all.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planScratch } from "../../../../../manager/features/one-off/scratch/plan.ts";
import { endVolumeRestore, isRestoringVolume } from "../../../../../manager/mechanisms/volumes/backups/restores.ts";
import { TrashedVolume_Cause as Cause } from "../../../../../proto/gen/trashed-volumes.ts";
import { EarlierData } from "../../../../../proto/gen/one-off.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { DATA, RewindCluster, sized, withImage } from "../../../../support/clusters/rewind-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { reportTrash, trashEntry } from "../../../../support/manager/trash-reports.ts";

const LOG = "shop_files";
const SHARED = "aaaaaaaaaaaa";

/** Between its two releases, each volume has a snapshot of its own. Both have one from before that, unless it is thinned. */
async function withThinnedHistories() {
  const cluster = new RewindCluster();
  const mounts = [sized(DATA), sized(LOG)];
  await cluster.deploy(1, { mounts });
  for (const volume of [DATA, LOG]) cluster.takeSnapshot(volume, { id: SHARED });
  for (const volume of [DATA, LOG]) {
    cluster.settle(60_000);
    cluster.takeSnapshot(volume);
  }
  cluster.settle(1_000);
  const atMs = cluster.nowMs;
  cluster.settle(1_000);
  await cluster.deploy(2, { mounts });
  const thin = (isGone: (snapshot: RewindCluster["snapshots"][number]) => boolean): void => {
    cluster.snapshots = cluster.snapshots.filter((each) => each.volume !== LOG || !isGone(each));
  };
  return { cluster, atMs, thin };
}

test("service run --at goes back to a snapshot that all volumes have, and fails without one", async () => {
  const { atMs, cluster, thin } = await withThinnedHistories();
  const [service] = cluster.view.services.byName("shop_db");
  const earlier = EarlierData.create({ at: { time: { $case: "atMs", value: atMs } } });
  const plan = () => planScratch(cluster.deps, { earlier, service }, LOCAL.signal);
  assert.deepEqual(
    (await plan()).sources.map(({ id }) => id),
    [SHARED, SHARED],
  );
  thin(({ id }) => id === SHARED);
  await assert.rejects(plan(), /shop_data, shop_files are written together, .* --empty /);
});

test("rollback --with-data does so too if one volume has lost the release's snapshot", async () => {
  const { cluster, thin } = await withThinnedHistories();
  const plan = () => cluster.controlOf().planDataRollback({ stack: "shop", to: 0, before: 0 }, LOCAL);
  thin(({ kind }) => kind === "release");
  assert.deepEqual(
    (await plan()).volumes.map(({ snapshotId }) => snapshotId),
    [SHARED, SHARED],
  );
  thin(({ id }) => id === SHARED);
  await assert.rejects(plan(), /nothing was changed, because volumes shop_data, shop_files are written together/);
});

test("rollback --with-data passes over a replica's newest snapshot, which cannot be restored", async () => {
  const { atMs, cluster } = await withThinnedHistories();
  cluster.snapshots = cluster.snapshots.filter(({ kind }) => kind !== "release");
  for (const volume of [DATA, LOG])
    cluster.takeSnapshot(volume, { id: "b".repeat(12), kind: "received", createdAtMs: atMs });
  const { volumes } = await cluster.controlOf().planDataRollback({ stack: "shop", to: 0, before: 0 }, LOCAL);
  assert.equal(volumes[0].snapshotId, SHARED);
});

const restoresOf = ({ view }: RewindCluster): readonly string[] =>
  view.volumeRestores
    .all()
    .map(({ snapshotId, volume }) => `${volume} ${snapshotId}`)
    .sort();

const restored = (cluster: RewindCluster) => (): boolean => !cluster.view.volumeRestores.all().some(isRestoringVolume);

test("volume restore --at takes the other volumes along, and changes none unless all are staged", async () => {
  const { atMs, cluster } = await withThinnedHistories();
  const line = `volume restore ${LOG} --at ${new Date(atMs).toISOString()} --detach`;
  const { code, out } = await cluster.tsswarm(line);
  assert.match(out, /volume shop_files .* snapshot a{12} .*\n.*volume shop_data .* snapshot a{12} /);
  assert.equal(code, 0);
  cluster.fault = ({ volume, work }) => (volume === DATA && work?.$case === "restore" ? "no space" : undefined);
  cluster.until(restored(cluster));
  assert.deepEqual([cluster.schemas.get(DATA), cluster.schemas.get(LOG)], ["2", "2"]);
  cluster.fault = () => undefined;
  await cluster.tsswarm(line);
  cluster.newLeader();
  cluster.until(() => cluster.schemas.get(DATA) === "1" && cluster.schemas.get(LOG) === "1");
});

test("volume restore --at fails without a shared snapshot of about that time, except with --alone or --as", async () => {
  const { cluster, thin } = await withThinnedHistories();
  cluster.settle(600_000);
  const own = "c".repeat(12);
  cluster.takeSnapshot(DATA, { id: own });
  const restore = (flags: string) => cluster.tsswarm(`volume restore ${DATA} ${flags} --detach`);
  assert.match((await restore("--at 0s")).err, /written together, .* the nearest is snapshot .* add --alone/);
  assert.match((await restore(`--at ${own}`)).err, /nothing was changed, .* that time; .* add --alone/);
  thin(() => true);
  assert.match((await restore(`--at ${SHARED}`)).err, /nothing was changed/);
  assert.match((await restore("--alone")).err, /--alone needs --at/);
  assert.deepEqual(restoresOf(cluster), []);
  await restore("--at 0s --as old");
  await restore("--at 0s --alone");
  assert.deepEqual(restoresOf(cluster), [`old ${own}`, `${DATA} ${own}`]);
});

test("volume restore --trash takes along what the same restore displaced, and fails if that is gone", async () => {
  const { cluster } = await withThinnedHistories();
  const latest = "d".repeat(12);
  for (const volume of [DATA, LOG]) cluster.takeSnapshot(volume, { id: latest });
  const displaced = new Map<string, Parameters<typeof trashEntry>[2]>();
  cluster.fault = ({ remover, volume, work }) => {
    if (work?.$case === "activate") displaced.set(volume, { remover, cause: Cause.REPLACED, ageMs: 1_000 });
    return undefined;
  };
  await cluster.tsswarm(`volume restore ${DATA} --at ${latest} --detach`);
  cluster.until(restored(cluster));
  cluster.settle(30_000);
  const data = trashEntry(1, DATA, displaced.get(DATA));
  const unrelated = trashEntry(2, LOG, { cause: Cause.REPLACED, remover: { removalId: "other" } });
  const undo = async (flags = "") => {
    const [{ id }] = cluster.view.trashItems.byName(DATA);
    const { err } = await cluster.tsswarm(`volume restore ${DATA} --trash ${id} --overwrite --stop --detach${flags}`);
    const begun = cluster.view.volumeRestores.all().filter(isRestoringVolume);
    for (const each of begun) cluster.commit((tx) => endVolumeRestore(tx, each, { error: "cancelled", now: tx.atMs }));
    const sources = begun.map(({ source, volume }) => `${volume} ${Number(source?.data?.value)}`);
    return { err, sources: sources.sort(), groups: new Set(begun.map(({ groupId }) => groupId)) };
  };
  reportTrash(cluster, cluster.homeId, [data, unrelated]);
  const rejected = await undo();
  assert.match(rejected.err, /nothing was changed, .* together with shop_files, .* add --alone/);
  assert.deepEqual(rejected.sources, []);
  // A node that restarts during the restore adds an entry twice.
  const logs = [3, 4].map((number) => trashEntry(number, LOG, { ...displaced.get(LOG), ageMs: 10 - number }));
  reportTrash(cluster, cluster.homeId, [data, unrelated, ...logs]);
  const { groups, sources } = await undo();
  assert.deepEqual([sources, groups.size, groups.has("")], [[`${DATA} 1`, `${LOG} 4`], 1, false]);
  assert.deepEqual((await undo(" --alone")).sources, [`${DATA} 1`]);
  assert.deepEqual((await undo(" --as shop_old")).sources, ["shop_old 1"]);
  reportTrash(cluster, cluster.homeId, [trashEntry(5, DATA), trashEntry(6, LOG)]);
  assert.match((await undo()).err, /together with shop_files, which the trash has too: run "tsswarm down"/);
  reportTrash(cluster, cluster.homeId, [trashEntry(5, DATA)]);
  assert.deepEqual((await undo()).sources, [`${DATA} 5`]);
});

test("a plain volume must match only if a database server writes to it", async () => {
  for (const [image, expected] of [
    ["postgres:18", 1],
    ["app:1", 0],
  ] as const) {
    const cluster = new RewindCluster();
    const db = withImage(specOf("shop_pg", [sized(LOG), local("shop_plain")]), image);
    await cluster.deploy(1, { more: [db] });
    cluster.takeSnapshot(LOG, { nodeId: cluster.view.volumes.byName(LOG)[0].nodeId });
    const { code, err } = await cluster.tsswarm(`volume restore ${LOG} --at 0s --detach`);
    assert.deepEqual([code, /shop_files, shop_plain are written together/.test(err)], [expected, expected === 1], err);
  }
});
