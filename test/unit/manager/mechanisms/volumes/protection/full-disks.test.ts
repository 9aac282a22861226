// Tests what full disks mean for a volume's standby and its status.

import assert from "node:assert/strict";
import { test } from "node:test";
import { predict } from "../../../../../../manager/features/whatif/predict.ts";
import { because } from "../../../../../../proto/base/reason.ts";
import { ManagerStatus } from "../../../../../../proto/gen/objects.ts";
import { Impact_Outcome } from "../../../../../../proto/gen/whatif.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import type { EpochCluster } from "../../../../../support/clusters/epoch-cluster.ts";
import { whatIfDeps } from "../../../../../support/clusters/whatif.ts";
import { arm, protectedCluster } from "./cluster.ts";

const protectionOf = (cluster: EpochCluster) => cluster.view.volumes.byNode("a")[0]?.protection;

function lowOnDisk(cluster: EpochCluster, id: string): void {
  cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, diskNearlyFull: true } }));
}

function failTransfers(cluster: EpochCluster, id: string, code: "no-space" | "other"): void {
  cluster.broken.set(id, "it failed");
  for (const job of cluster.view.volumeJobs.byNode(id))
    cluster.commit((tx) =>
      tx.volumeJobs.update({ ...job, status: { ...job.status, error: "it failed", why: because(code) } }),
    );
}

test("a standby that is low on space stays until a transfer runs out of it", () => {
  const cluster = protectedCluster();
  lowOnDisk(cluster, "b");
  cluster.settle(3_600_000);
  failTransfers(cluster, "b", "other");
  cluster.run();
  assert.deepEqual(cluster.jobs(), ["lease b", "replicate b"]);

  failTransfers(cluster, "b", "no-space");
  cluster.run();
  assert.match(protectionOf(cluster)?.problem ?? "", /^the disk of its standby host-b is full/);
  assert.deepEqual(cluster.jobs(), ["lease b", "replicate b", "replicate c"]);
  cluster.settle();
  arm(cluster);
  assert.deepEqual([protectionOf(cluster)?.problem, cluster.jobs()], ["", ["lease c", "replicate c"]]);
});

test("whatif expects no failover to a full standby, and gives that reason", async (t) => {
  const cluster = protectedCluster();
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.settle();
  lowOnDisk(arm(cluster), "b");
  failTransfers(cluster, "b", "no-space");
  cluster.run();
  const { impacts } = await predict(whatIfDeps(cluster), ["a"], t.signal);
  const outcomes = impacts.map(({ name, outcome }) => `${name} ${outcome}`);
  assert.deepEqual(outcomes, [`db ${Impact_Outcome.LOST}`, `data ${Impact_Outcome.LOST}`]);
  assert.match(impacts[1]?.detail ?? "", /because the disk of its standby host-b is full/);
  assert.doesNotMatch(impacts[1]?.remedy ?? "", /wait until/);
});

test("a full manager makes a volume unprotected if its home is needed for the quorum, and ends no lease", () => {
  const cluster = protectedCluster();
  const setFull = (fullId: string): string | undefined => {
    for (const id of ["a", "b", "c"])
      cluster.changeNode(id, (node) => ({
        ...node,
        managerStatus: ManagerStatus.create({ isDiskFull: id === fullId }),
      }));
    cluster.settle();
    assert.ok(cluster.view.volumeJobs.all().some(({ armed }) => armed));
    return protectionOf(cluster)?.problem;
  };
  assert.match(setFull("c") ?? "", /would also lose the quorum while the disk is full on host-c/);
  assert.equal(setFull("a"), "");
});
