// The task in which a schedule's pre-backup command runs, and what happens if it cannot.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { deployerControl } from "../../../../../../manager/control/deployer/control.ts";
import { backupState, visibleBackupState, volumeJob } from "../../../../../../manager/control/view/volumes.ts";
import { BackupSchedule } from "../../../../../../proto/gen/backup-specs.ts";
import { User, UserRole } from "../../../../../../proto/gen/users.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";

const HOUR_MS = 3_600_000;
const HOURLY = "backup data --schedule @hourly";
const preCommand = { args: ["dump"], service: "other", timeoutMs: 0 };
const schedule = { ...BackupSchedule.create({ volume: "data", destination: "disk", cron: "@hourly" }), preCommand };
const OWN = { backups: { schedules: [schedule] } };

async function open(t: TestContext, engineVersion = VERSION): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  cluster.changeNode("a", (node) => ({ ...node, description: { ...node.description, engineVersion } }));
  return cluster;
}

async function nextJob(cluster: BackupCluster) {
  cluster.silent.add("a");
  await cluster.pass(HOUR_MS);
  return cluster.view.volumeJobs.all()[0] ?? assert.fail(cluster.state("data").error);
}

test("the job names the running task, may take as long as the command, and hides it from viewers", async (t) => {
  const cluster = await open(t);
  const { id: taskId } = cluster.start("db", [local("data")]);
  await cluster.ok(`${HOURLY} --pre-command dump --pre-command-timeout 3h`);
  const job = await nextJob(cluster);
  assert.partialDeepStrictEqual(job.work?.value, { preCommand: { taskId, args: ["/bin/sh", "-c", "dump"] } });
  assert.doesNotMatch(JSON.stringify([volumeJob(job), backupState(cluster.state("data"))]), /dump/);
  await cluster.pass(3 * HOUR_MS);
  assert.equal(cluster.state("data").error, "");
});

test("a service's command runs in its own task, and an admin must choose among several", async (t) => {
  const cluster = await open(t);
  cluster.start("other", [local("data")]);
  const { id: taskId } = cluster.start("db", [local("data")], OWN);
  assert.partialDeepStrictEqual((await nextJob(cluster)).work?.value, { preCommand: { taskId } });
  cluster.silent.clear();
  await cluster.ok(`${HOURLY} --pre-command dump`);
  await cluster.pass(HOUR_MS);
  assert.match(cluster.state("data").error, /choose one with --pre-command-service/);
});

test("a service that is scaled to zero is backed up without the command", async (t) => {
  const cluster = await open(t);
  const { serviceId } = cluster.start("db", [local("data")], OWN);
  cluster.scale(serviceId, 0);
  await cluster.pass();
  assert.partialDeepStrictEqual((await nextJob(cluster)).work, { $case: "backup", value: { preCommand: undefined } });
});

test("a command that could never run is rejected", async (t) => {
  const cluster = await open(t);
  await cluster.fails("backup data --pre-command dump", /needs a --schedule/);
  await cluster.fails("backup --cluster-state --schedule @daily --pre-command dump", /has no task/);
  await cluster.fails(`${HOURLY} --pre-command dump --pre-command-timeout 25h`, /24h/);
  await cluster.fails(`${HOURLY} --pre-command-service db`, /specify the command/);
});

test("a deployer sees the output of their own command, but not of an admin's", async (t) => {
  const user = normalizeUser(
    User.fromPartial({ id: "u1", spec: { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] } }),
  );
  for (const isOwn of [true, false]) {
    const cluster = await open(t);
    const volume = "shop_data";
    const schedules = [{ ...schedule, volume, cron: isOwn ? "@hourly" : "@yearly" }];
    cluster.stacks.set(volume, "shop");
    cluster.start("shop_db", [local(volume, { volumeStack: "shop" })], {
      backups: { schedules },
      labels: { [STACK_LABEL]: "shop" },
    });
    if (!isOwn) await cluster.ok(`backup ${volume} --schedule @hourly --pre-command dump`);
    cluster.broken.set("a", "hunter2");
    await cluster.pass(HOUR_MS);
    assert.match(await cluster.ok("backups --schedules"), /hunter2/);
    const state = cluster.state(volume);
    const control = deployerControl(cluster.deps, user);
    const seen: unknown[] = [
      visibleBackupState(state, { user, view: cluster.view }),
      await control.startBackup({ volume, destination: "", nodeRef: "" }, LOCAL),
    ];
    const watch = control.watchBackup({ ref: state.id }, LOCAL)[Symbol.asyncIterator]();
    seen.push(await watch.next());
    await watch.return?.();
    assert.deepEqual(
      seen.map((each) => JSON.stringify(each).includes("hunter2")),
      [isOwn, isOwn, isOwn],
    );
    await cluster.pass();
    await cluster.fails(`backup ${volume}`, /hunter2/, "shop");
  }
});
