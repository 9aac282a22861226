// Restore tests: what they may touch, when they run, how they fail, and who may start and see them.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";
import { endBackupWork } from "../../../../../../manager/features/state-backup/restore.ts";
import { watchBackup } from "../../../../../../manager/features/volume-backups/watch.ts";
import { CredentialSet } from "../../../../../../manager/mechanisms/dispatcher/credential-set.ts";
import { volumeFamilies } from "../../../../../../manager/app/metrics/volumes.ts";
import { visibleObject } from "../../../../../../manager/control/view/visible.ts";
import { BackupSchedule, RestoreTestSpec } from "../../../../../../proto/gen/backup-specs.ts";
import { RegistryCredential } from "../../../../../../proto/gen/objects.ts";
import { Recovery } from "../../../../../../proto/gen/recovery.ts";
import { ContainerSpec, Mount, Mount_Type, NamespaceMode, Resources } from "../../../../../../proto/gen/specs.ts";
import { User, UserRole } from "../../../../../../proto/gen/users.ts";
import { type RestoreTestWork, VolumeJobStatus_State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { normalizeRegistryCredential } from "../../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const TEST = "restore shop_data --test";
const DATA = local("shop_data", { volumeStack: "shop" });

/** Service shop_db runs on node a, and its volume has one backup. It is midnight. */
async function backedUp(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  for (const { id } of cluster.view.nodes.all()) setVersion(cluster, id, VERSION);
  await cluster.pass(DAY_MS - (cluster.nowMs % DAY_MS));
  assert.equal(cluster.start("shop_db", [DATA], { labels: { [STACK_LABEL]: "shop" } }).nodeId, "a");
  await cluster.ok("backup shop_data");
  return cluster;
}

function setVersion(cluster: BackupCluster, id: string, engineVersion: string): void {
  cluster.changeNode(id, (node) => ({
    ...node,
    description: { ...node.description, engineVersion, userNamespaces: true },
  }));
}

function setContainer(cluster: BackupCluster, change: Partial<ContainerSpec>): void {
  cluster.updateService("shop_db", (spec) => ({
    ...spec,
    task: { ...spec.task, container: { ...spec.task.container, ...change } },
  }));
}

function scheduleInService(cluster: BackupCluster): Promise<void> {
  const schedule = {
    ...BackupSchedule.create({ volume: "shop_data", destination: "disk", cron: "@daily" }),
    test: { ...RestoreTestSpec.create({ cron: "@daily" }), command: ["check", "hush"] },
  };
  cluster.updateService("shop_db", (spec) => ({ ...spec, backups: { schedules: [schedule] } }));
  return cluster.pass();
}

/** Starts a test that its node does not finish. */
async function pending(cluster: BackupCluster, words = "", stack?: string): Promise<RestoreTestWork> {
  for (const { id } of cluster.view.nodes.all()) cluster.silent.add(id);
  await cluster.ok(`${TEST} -d ${words}`.trim(), stack);
  const work = cluster.view.volumeJobs.all()[0]?.work;
  return work?.$case === "restoreTest" ? work.value : assert.fail("no test has started");
}

function alertOf({ nowMs, view }: BackupCluster): string {
  const found = CATALOG.alertChecks
    .find(({ event }) => event === "restore-test-failed")
    ?.find(view, "shop_data", nowMs);
  return typeof found === "object" ? found.reason : String(found);
}

const field = async (cluster: BackupCluster, name: string): Promise<string> =>
  (await cluster.ok(`backups --tests --format {{.${name}}}`)).trim();

test("a test changes no task or copy, and its time outlives the service", async (t) => {
  const cluster = await backedUp(t);
  cluster.start("blog", [local("files")]);
  const before = [cluster.view.tasks.all(), cluster.view.volumes.all()];
  assert.match(await cluster.ok(TEST), /^Testing backup 00000001 of volume shop_data on host-a\.\n.*passed\.\n$/);
  assert.deepEqual([cluster.view.tasks.all(), cluster.view.volumes.all()], before);
  assert.deepEqual(cluster.jobs(), []);
  const seconds = cluster.nowMs / 1_000;
  cluster.removeService("shop_db");
  await cluster.pass(3 * DAY_MS);
  assert.match(
    await cluster.ok("backups --summary"),
    /\nfiles +never +never +no backup\nshop_data +3 days ago +3 days ago +not scheduled\n$/,
  );
  const times = volumeFamilies(cluster.view, cluster.nowMs).filter(({ name }) =>
    name.startsWith("tsswarm_volume_last"),
  );
  const points = [
    { labels: { volume: "files" }, value: 0 },
    { labels: { volume: "shop_data" }, value: seconds },
  ];
  assert.deepEqual(
    times.map((family) => family.points),
    [points, points],
  );
  await cluster.fails(`${TEST} -- check`, /no image to run the command in/);
  await cluster.ok(TEST);
});

test("the container keeps the service's restrictions, and none of its access", async (t) => {
  const cluster = await backedUp(t);
  const kept = { image: "db:1", user: "70", usernsMode: "private", capabilityDrop: ["ALL"], noNewPrivileges: true };
  const bind = Mount.create({ type: Mount_Type.BIND, source: "/srv", target: "/srv", readOnly: true });
  const access = { privileged: true, pidMode: NamespaceMode.HOST, devices: ["/dev/a:/dev/a:rw"], labels: { a: "b" } };
  setContainer(cluster, { ...kept, ...access, env: ["S={{.Service.Name}}"], mounts: [DATA, local("shop_logs"), bind] });
  const { command, stack } = await pending(cluster, "--timeout 2m -- check --all");
  const mounts = [Mount.create({ type: Mount_Type.VOLUME, target: DATA.target })];
  assert.deepEqual(command?.container, {
    ...ContainerSpec.create(),
    ...kept,
    mounts,
    env: ["S=shop_db"],
    command: ["check", "--all"],
  });
  assert.deepEqual([command.timeoutMs, stack], [120_000, "shop"]);
});

test("invalid requests start neither a test nor a restore", async (t) => {
  const cluster = await backedUp(t);
  await cluster.fails("restore shop_data --as copy -- check", /needs --test/);
  await cluster.fails("restore shop_data --schedule @daily", /--schedule needs --test/);
  await cluster.fails(`${TEST} --timeout 25h -- check`, /at most 24h/);
  await cluster.fails(`${TEST} --timeout 1m`, /apply to its command/);
  await cluster.fails(`${TEST} --service web -- check`, /no service named web/);
  await cluster.fails(`${TEST} --schedule often`, /often/);
  await cluster.fails(`${TEST} --schedule none`, /has no schedule of tests/);
  await cluster.fails("restore other --test --schedule @daily", /is not backed up to disk/);
  await cluster.fails("restore other --test", /has no backups/);
  assert.match((await cluster.cli(`${TEST} --overwrite`)).err, /--test.*--overwrite|--overwrite.*--test/);
  assert.equal(cluster.view.restoreTests.count() + cluster.view.volumeRestores.count(), 0);
});

test("a scratch copy obeys the service's constraints, and its node gets the image's credentials", async (t) => {
  const cluster = await backedUp(t);
  setContainer(cluster, { image: "registry.example/db:1" });
  cluster.updateService("shop_db", (spec) => ({
    ...spec,
    task: { ...spec.task, placement: { ...spec.task.placement, constraints: ["node.id!=c"] } },
  }));
  cluster.commit((tx) =>
    tx.registryCredentials.create(
      normalizeRegistryCredential(RegistryCredential.create({ id: "r", spec: { registry: "registry.example" } })),
    ),
  );
  await cluster.fails(`${TEST} --node c`, /constraint/);
  assert.equal(new CredentialSet("b").changes(cluster.view).length, 0);
  await pending(cluster, "--node b -- check");
  assert.equal(new CredentialSet("b").changes(cluster.view).length, 1);
});

test("a command runs only on a node that enforces the limits that its service requires", async (t) => {
  const limits = Resources.create({ memoryBytes: 2 ** 26 });
  const limited = async (unfit: readonly string[]): Promise<BackupCluster> => {
    const cluster = await backedUp(t);
    cluster.updateService("shop_db", (spec) => ({ ...spec, task: { ...spec.task, limits } }));
    const limitSupport = { missing: ["memory"] };
    for (const id of unfit)
      cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, limitSupport } }));
    return cluster;
  };
  const some = await limited(["a", "b"]);
  await some.fails(`${TEST} --node b -- check`, /cannot enforce the memory limit.*cgroup_enable=memory/);
  assert.match(await some.ok(`${TEST} -- check`), /on host-c\./);
  const all = await limited(["a", "b", "c"]);
  await all.fails(`${TEST} -- check`, /cannot enforce the memory limit/);
  await all.ok(TEST);
  const service = all.view.services.byName("shop_db")[0] ?? assert.fail();
  all.commit((tx) => tx.services.update({ ...service, optionalLimits: limits }));
  assert.match(await all.ok(`${TEST} -- check`), /on host-a\./);
});

test("a test survives a new leader and a slow command, and delays no backup", async (t) => {
  const cluster = await backedUp(t);
  await pending(cluster, "--timeout 3h -- check");
  await cluster.fails(TEST, /is being tested: wait, or run/);
  await cluster.fails("destination rm disk", /wait for the test of volume shop_data/);
  cluster.newLeader();
  await cluster.pass(3 * HOUR_MS);
  await cluster.ok("backup shop_data -d");
  assert.deepEqual(cluster.jobs(), ["backup a", "restoreTest a"]);
  cluster.silent.clear();
  await cluster.pass();
  assert.equal(await field(cluster, "Status"), "passed");
});

const ENDINGS: Readonly<Record<string, readonly [end: (cluster: BackupCluster) => unknown, alert: RegExp]>> = {
  cancelling: [(cluster) => cluster.ok(`${TEST} --cancel`), /^well$/],
  "a restore of the state": [(cluster) => endBackupWork(cluster.store), /^well$/],
  "a lost node": [(cluster) => cluster.lose("a"), /node host-a went down/],
  "a stall": [(cluster) => cluster.pass(HOUR_MS), /made no progress/],
};
for (const [name, [end, alert]] of Object.entries(ENDINGS))
  test(`${name} ends a test, which has not passed`, async (t) => {
    const cluster = await backedUp(t);
    await pending(cluster);
    await end(cluster);
    await cluster.pass();
    assert.deepEqual(cluster.jobs(), []);
    assert.equal(await field(cluster, "LastPassed"), "never");
    assert.match(alertOf(cluster), alert);
  });

test("a scheduled failure is retried once, and only the same test resolves it", async (t) => {
  const cluster = await backedUp(t);
  await cluster.ok(`${TEST} --schedule @daily -- check`);
  await cluster.fails("destination rm disk", /--test --schedule none/);
  cluster.broken.set("a", "bad page");
  await cluster.pass(DAY_MS);
  assert.equal(await field(cluster, "NextRun"), "in about an hour");
  await cluster.pass(HOUR_MS);
  assert.equal(await field(cluster, "NextRun"), "in 23 hours");
  await cluster.fails(TEST, /failed: on node host-a: bad page/);
  cluster.broken.clear();
  await cluster.ok(TEST);
  assert.equal(alertOf(cluster), "from disk: on node host-a: bad page");
  await cluster.ok(`${TEST} -- check`);
  assert.equal(alertOf(cluster), "well");
  cluster.removeService("shop_db");
  await cluster.pass(DAY_MS);
  assert.match(alertOf(cluster), /no service named shop_db/);
});

test("a service's schedule tests the backup of the same minute, and yields to an admin's", async (t) => {
  const cluster = await backedUp(t);
  await scheduleInService(cluster);
  await cluster.pass(DAY_MS);
  assert.equal(await field(cluster, "LastPassedID"), "00000002");
  assert.match(
    (await cluster.cli(`${TEST} --schedule @daily --schedule-time-zone Asia/Tokyo`)).err,
    /this one overrides/,
  );
  assert.equal(await field(cluster, "NextRun"), "in 15 hours");
  await cluster.ok(`${TEST} --schedule none`);
  assert.equal(await field(cluster, "Command"), "check hush");
  cluster.removeService("shop_db");
  await cluster.pass(2 * DAY_MS);
  assert.match(await cluster.ok("backups --tests"), /shop_data +disk +none +2 days ago +passed/);
});

test("a deployer tests only their own volumes, in containers that they could start", async (t) => {
  const cluster = await backedUp(t);
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] as readonly string[] };
  cluster.commit((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
  await cluster.ok(`${TEST} -- check`, "shop");
  await cluster.fails(TEST, /outside their stacks/, "blog");
  setContainer(cluster, { capabilityAdd: ["CAP_SYS_ADMIN"] });
  await cluster.fails(`${TEST} -- check`, /SYS_ADMIN/, "shop");
  assert.equal((await pending(cluster, "", "shop")).stack, "shop");
  await cluster.ok(`${TEST} --cancel`, "shop");
  await pending(cluster);
  await cluster.fails(`${TEST} --cancel`, /requires the admin role/, "shop");
});

test("viewers see neither commands, the environment nor output", async (t) => {
  const cluster = await backedUp(t);
  setContainer(cluster, { env: ["PASSWORD=hush"] });
  await scheduleInService(cluster);
  cluster.broken.set("a", "hush");
  await cluster.fails(TEST, /hush/);
  await pending(cluster, "-- check");
  const { view } = cluster;
  const user = normalizeUser(User.fromPartial({ id: "u", spec: { role: UserRole.VIEWER } }));
  for (const kind of ["service", "restoreTest", "volumeJob"] as const) {
    const [object] = view[`${kind}s`].all();
    assert.match(JSON.stringify(object), /hush/);
    assert.doesNotMatch(JSON.stringify(visibleObject(kind, object, { user, view })), /hush/, kind);
  }
});

test("the list of backups keeps its columns, and --details adds the schedule and damage", async (t) => {
  const cluster = await backedUp(t);
  await scheduleInService(cluster);
  await cluster.pass(DAY_MS);
  cluster.addBackup({ volume: "shop_data", isDamaged: true });
  const { err, out } = await cluster.cli("backups");
  assert.match(out, /^ID +VOLUME +CREATED +SIZE +NODE +DESTINATION\n/);
  assert.match(err, /damaged \(00000003\)/);
  assert.match(await cluster.ok("backups --details"), / damaged\n.*disk +(\S+) +@daily +ok\n.*disk +\1 +manual +ok\n$/);
});

test("a recovery holds back only the tests of the volumes that it awaits", async (t) => {
  const cluster = await backedUp(t);
  await scheduleInService(cluster);
  for (const name of ["shop_data", "logs"]) {
    const recovery = Recovery.fromPartial({ volumes: [{ name, hostname: "gone", backup: { id: "1" } }] });
    cluster.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, recovery })));
    await cluster.pass(DAY_MS);
    assert.equal(cluster.view.restoreTests.all()[0]?.passed !== undefined, name === "logs");
  }
});

test("a failed job's error is not also reported as a reason to wait", async (t) => {
  const cluster = await backedUp(t);
  await pending(cluster);
  const job = cluster.view.volumeJobs.all()[0] ?? assert.fail();
  const waitingIn = async (state: VolumeJobStatus_State): Promise<string> => {
    cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, state, error: "locked" } }));
    for await (const { waiting } of watchBackup(cluster.deps, job.ownerId, t.signal)) return waiting;
    return assert.fail();
  };
  assert.equal(await waitingIn(VolumeJobStatus_State.RUNNING), "locked");
  assert.equal(await waitingIn(VolumeJobStatus_State.FAILED), "");
});
