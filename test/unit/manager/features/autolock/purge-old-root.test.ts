// Tests that a manager purges an old root CA's key even if it never saw the rotation in progress.

import assert from "node:assert/strict";
import { test } from "node:test";
import { purgeOldRoots } from "../../../../../manager/features/autolock/purge-old-root.ts";
import { draftStore } from "../../../../../manager/lifecycle/membership/initial-state.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { SimDisk } from "../../../../support/sim-disk.ts";

test("a manager that skips a whole rotation by installing a snapshot rewrites its log once", async (t) => {
  const [clock, disk, dir] = [new ManualClock(), new SimDisk(), "/manager"];
  const [leader, store] = [draftStore(clock, undefined), draftStore(clock, undefined)];
  let rewrites = 0;
  const install = async (caDigest: string): Promise<number> => {
    const cluster = normalizeCluster(Cluster.create({ id: "c", rootCa: { caDigest } }));
    await leader.update((tx) =>
      tx.clusters[tx.clusters.count() === 0 ? "create" : "update"]({
        ...cluster,
        meta: tx.clusters.get("c")?.meta ?? cluster.meta,
      }),
    );
    store.restore(Buffer.concat([...leader.save()]), leader.version);
    await clock.advance(1_000);
    return rewrites;
  };
  const storage = { retireKeys: () => Promise.resolve(void (rewrites += 1)), dropRetired: () => Promise.resolve(true) };
  const log = { storage, renewNodeKey: () => Promise.resolve(), requestSnapshot: () => undefined };
  await disk.makeDir(dir);
  purgeOldRoots({ ...log, clock, disk, dir, store, logger: silentLogger }, t.signal).catch(() => undefined);
  assert.deepEqual([await install("old"), await install("new"), await install("new")], [0, 1, 1]);
  assert.deepEqual(await disk.list(dir), []);
});
