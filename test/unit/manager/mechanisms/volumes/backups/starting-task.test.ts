// A backup that becomes due while the volume's task is starting.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { BackupSchedule } from "../../../../../../proto/gen/backup-specs.ts";
import { NodeSpec_Availability } from "../../../../../../proto/gen/specs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const MINUTE_MS = 60_000;
const PLAIN = BackupSchedule.create({ volume: "data", destination: "disk", cron: "* * * * *" });
const DUMP = { ...PLAIN, preCommand: { args: ["dump"], service: "", timeoutMs: 0 } };

/** The first task gets no further than `state`, and a backup is due. */
async function deploying(t: TestContext, state: TaskState, schedules: readonly BackupSchedule[]) {
  const cluster = await BackupCluster.open(t);
  cluster.changeNode("a", (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  if (state === TaskState.PENDING) cluster.setAvailability("a", NodeSpec_Availability.PAUSE);
  cluster.fate = ({ status }) => (status.state === state ? state : undefined);
  cluster.createService("db", specOf("db", [local("data")], { backups: { schedules }, constraints: ["node.id==a"] }));
  await cluster.pass();
  await cluster.pass(MINUTE_MS);
  return cluster;
}

for (const [what, state, schedule] of [
  ["has no node", TaskState.PENDING, PLAIN],
  ["has not created the volume", TaskState.PREPARING, PLAIN],
  ["cannot run the pre-backup command yet", TaskState.STARTING, DUMP],
] as const)
  test(`a backup waits for a task that ${what}, also under a new leader`, async (t) => {
    const cluster = await deploying(t, state, [schedule]);
    cluster.newLeader();
    await cluster.pass(MINUTE_MS);
    assert.equal(cluster.state("data").runs, 0);
    cluster.fate = () => undefined;
    cluster.setAvailability("a", NodeSpec_Availability.ACTIVE);
    await cluster.pass();
    await cluster.pass(5_000);
    assert.deepEqual([cluster.backups.length, cluster.state("data").failedAtMs], [1, 0]);
  });

test("the wait delays no other backup, and ends in a failure if the task never starts", async (t) => {
  const cluster = await deploying(t, TaskState.STARTING, [DUMP, { ...PLAIN, cron: "*/2 * * * *" }]);
  const before = cluster.backups.length;
  await cluster.pass(2 * MINUTE_MS);
  await cluster.ok("backup data");
  assert.equal(cluster.backups.length, before + 2);
  await cluster.pass(28 * MINUTE_MS);
  assert.match(cluster.state("data").error, /its task is not running/);
});

test("a volume that vanishes under a starting task fails the backup at once", async (t) => {
  for (const schedule of [PLAIN, DUMP]) {
    const cluster = await deploying(t, TaskState.STARTING, [schedule]);
    cluster.disks.clear();
    await cluster.pass();
    await cluster.pass(MINUTE_MS);
    assert.match(cluster.state("data").error, /volume data is missing on host-a/);
  }
});
