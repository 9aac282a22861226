// Under the policy `wait`, no task starts empty while a copy with data exists, whoever made it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { useVolume } from "../../../../../../manager/lifecycle/volumes/use.ts";
import { homeWarnings } from "../../../../../../manager/mechanisms/volumes/warnings.ts";
import { VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { MoveCluster } from "../../../../../support/clusters/move-cluster.ts";
import { VolumeCluster, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const DATA = local("data");
const ON_A = { constraints: ["node.id==a"] };
const ON_B = { constraints: ["node.id==b"] };
const mode = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined } } as const;
const EXCLUDED = /volume data is on host-a, which the service's constraints exclude/;

const MAKERS: Readonly<Record<string, (cluster: BackupCluster) => unknown>> = {
  "a restore under another name": (cluster) => {
    cluster.addBackup({ volume: "old" });
    return cluster.ok("restore old --as data --node a");
  },
  "a standalone container": (cluster) => cluster.setDisk("a.data", {}),
  "a job": (cluster) => cluster.createService("seed", specOf("seed", [DATA], { ...ON_A, mode })),
  "another service": (cluster) => cluster.start("other", [DATA], ON_A),
};

for (const [maker, make] of Object.entries(MAKERS))
  test(`writers, readers and jobs wait for the data of ${maker}, as the plan says`, async (t) => {
    const cluster = await BackupCluster.open(t);
    await make(cluster);
    await cluster.pass();
    const reader = specOf("web", [local("data", { readOnly: true })], ON_B);
    for (const spec of [reader, specOf("migrate", [DATA], { ...ON_B, mode }), specOf("db", [DATA], ON_B)]) {
      assert.match(homeWarnings(cluster.view, spec).join(), /^new tasks of service \w+ will wait, because volume data/);
      cluster.createService(spec.name, spec);
      await cluster.pass();
      assert.match(cluster.reasonOf(spec.name), EXCLUDED);
    }
    assert.deepEqual(cluster.states("data"), ["a: active"]);
    cluster.updateService("db", (spec) => ({ ...spec, onVolumeUnavailable: VolumePolicy.EMPTY }));
    await cluster.pass();
    assert.match(cluster.first("db").volumes?.warning ?? "", /the data of volume data stayed on host-a/);
  });

test("a service that is kept apart can get its own copy, and is not told to give up the other's", () => {
  const cluster = new VolumeCluster();
  cluster.start("other", [DATA], ON_A);
  cluster.createService("db", specOf("db", [DATA], ON_B));
  cluster.lose("a");
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /which is down: bring host-a back, or leave the data behind/);
  cluster.addCopy("data", "b", { hasData: false });
  cluster.commit((tx) => useVolume(tx, { name: "data", nodeRef: "b", serviceRef: "db", force: false }));
  cluster.settle();
  assert.deepEqual([cluster.first("db").nodeId, cluster.copies("data")], ["b", ["a: other", "b: db"]]);
});

test("a job's data counts before its node reports the files", () => {
  const cluster = new VolumeCluster();
  cluster.addCopy("data", "a", { hasData: false });
  cluster.createService("seed", specOf("seed", [DATA], { ...ON_A, mode }));
  cluster.settle();
  cluster.createService("db", specOf("db", [DATA], ON_B));
  cluster.settle();
  assert.match(cluster.reasonOf("db"), EXCLUDED);
});

test("a finished job's data can be moved to the service that waits for it", () => {
  const cluster = new MoveCluster();
  cluster.createService("seed", specOf("seed", [DATA], { ...ON_A, mode }));
  cluster.settle();
  cluster.createService("db", specOf("db", [DATA], ON_B));
  cluster.settle();
  cluster.move("data", "b");
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
});
