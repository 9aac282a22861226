// Tests that the volumes which a service writes together return to one instant, or not at all.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planScratch } from "../../../../../manager/features/one-off/scratch/plan.ts";
import { EarlierData } from "../../../../../proto/gen/one-off.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { DATA, RewindCluster, sized } from "../../../../support/clusters/rewind-cluster.ts";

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

test("volume restore --at names the volumes that it leaves at another time", async () => {
  const { cluster } = await withThinnedHistories();
  const { code, err } = await cluster.tsswarm(`volume restore ${DATA} --at ${SHARED} --detach`);
  assert.match(err, /also writes to shop_files, .* "tsswarm volume restore shop_files --at aaaaaaaaaaaa"/);
  assert.equal(code, 0);
});
