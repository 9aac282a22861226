// A node can report a newer copy just as a restore is ready to install, if the cluster's state was restored too.

import assert from "node:assert/strict";
import { test } from "node:test";
import { VolumeJobStatus_State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VolumeRestore_Phase } from "../../../../../../proto/gen/backups.ts";
import { replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { database, passHours, schedule, whileStopped } from "./support/series.ts";

test("a restore is not installed before the node with the newer copy has confirmed that nothing uses it", async (t) => {
  const cluster = await database(t, [schedule("@hourly", { daily: 7 })], replicated("data"));
  await passHours(cluster, 1);
  await whileStopped(cluster, async () => {
    cluster.silent.add("a").add("b");
    await cluster.ok("restore data --overwrite --detach");
    const { id } = cluster.view.volumeRestores.all()[0] ?? assert.fail();
    cluster.commit((tx) => {
      for (const job of tx.volumeJobs.byOwner(id).filter(({ nodeId }) => nodeId === "a")) {
        const done = job.work?.$case === "reserve" ? { doneBytes: 1 } : { state: VolumeJobStatus_State.SUCCEEDED };
        cluster.disks.on("a").run(job);
        tx.volumeJobs.update({ ...job, status: { ...job.status, ...done } });
      }
      const disk = tx.volumes.get("a.data")?.disk ?? assert.fail();
      tx.volumes.update({ ...(tx.volumes.get("b.data") ?? assert.fail()), disk: { ...disk, epoch: disk.epoch + 1 } });
    });
    cluster.run();
    assert.equal(cluster.view.volumeRestores.get(id)?.phase, VolumeRestore_Phase.DOWNLOADING);
    cluster.silent.clear();
    await cluster.pass(60_000);
    assert.equal(cluster.view.volumeRestores.get(id)?.phase, VolumeRestore_Phase.COMPLETE);
  });
});
