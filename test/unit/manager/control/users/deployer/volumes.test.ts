// A deployer's quotas for volumes and backups, and their removal of both.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { deployerControl } from "../../../../../../manager/control/deployer/control.ts";
import { getQuotaUse } from "../../../../../../manager/control/deployer/quotas/use.ts";
import { restrictReads } from "../../../../../../manager/control/view/control.ts";
import { REMOVAL_MS, createJob } from "../../../../../../manager/mechanisms/volumes/jobs.ts";
import { BackupSchedules } from "../../../../../../proto/gen/backup-specs.ts";
import { UpdateServiceRequest } from "../../../../../../proto/gen/control.ts";
import { type Mount, NodeRole } from "../../../../../../proto/gen/specs.ts";
import { DeployOptions, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { User, type UserLimits, UserRole } from "../../../../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { stackMessages } from "../../../../../../proto/rpc/stack-messages.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { type SpecOptions, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { SHOP, assertDenied } from "./support/bench.ts";

const GIB = 2 ** 30;
const sized = (name: string, size = "1G", replicas = "1") => local(name, { volumeOptions: { size, replicas } });
const schedule = (last: number, cron = "@hourly", volume = "shop_data") => ({
  backups: BackupSchedules.create({ schedules: [{ volume, destination: "disk", cron, keep: { last } }] }),
});

async function open(t: TestContext, limits: Partial<UserLimits> = {}) {
  const cluster = await BackupCluster.open(t);
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["sh*"], allow: ["image=*"], limits };
  const user = normalizeUser(User.fromPartial({ id: "u1", spec }));
  cluster.commit((tx) => tx.users.create(user));
  cluster.stacks.set("shop_data", "shop");
  const ci = deployerControl(cluster.deps, user);
  const deploy = async (mounts: Mount[], options: SpecOptions = {}) => {
    const next = specOf("shop_db", mounts, { labels: SHOP, ...options });
    const [old] = cluster.view.services.all();
    const request = { ...UpdateServiceRequest.create({ id: old?.id, version: old?.meta.version }), spec: next };
    await (old === undefined ? ci.createService({ spec: next }, LOCAL) : ci.updateService(request, LOCAL));
    await cluster.pass();
    await cluster.pass(60_000);
  };
  const undeploy = async () => {
    await ci.removeService({ ref: "shop_db" }, LOCAL);
    await cluster.pass();
    await cluster.pass(60_000);
  };
  const remove = async (name: string, stepMs = 500) => {
    const result = ci.removeStackVolume({ name, stack: "" }, LOCAL);
    void Promise.allSettled([result]);
    for (let step = 0; step < 30; step += 1) await cluster.pass(stepMs);
    return result;
  };
  return { ci: restrictReads(ci, cluster.deps, user), cluster, deploy, remove, undeploy };
}

test("every copy that a service would create counts, and one that cannot be counted is denied", async (t) => {
  const { deploy } = await open(t, { volumeBytes: 2 * GIB });
  for (const [mount, options, message] of [
    [sized("shop_data", "1G", "3"), {}, /total 3GiB, and the limit is 2GiB/],
    [sized("shop_{{.Task.Slot}}"), { replicas: 300 }, /total 300GiB/],
    [sized("shop_data"), { replicas: 5 }, /total 3GiB/],
    [sized("shop_data"), { mode: { $case: "global", value: {} } }, /total 3GiB/],
    [sized("shop_data", "3G"), { constraints: ["node.id==later"] }, /total 3GiB/],
    [sized("shop_{{.Task.ID}}"), {}, /needs a name that is fixed/],
    [local("shop_data"), {}, /needs a size/],
  ] as const)
    await assertDenied(deploy([mount], options), message);
});

test("growth counts, also for slots that were scaled away", async (t) => {
  const { deploy } = await open(t, { volumeBytes: 3 * GIB });
  for (const replicas of [2, 1]) await deploy([sized("shop_{{.Task.Slot}}")], { replicas });
  await assertDenied(deploy([sized("shop_{{.Task.Slot}}", "2G")]), /total 4GiB/);
});

test("volumes from before the limit keep working", async (t) => {
  const { cluster, deploy } = await open(t, { volumeBytes: GIB });
  cluster.setDisk("a.shop_data", { capacityBytes: 5 * GIB });
  cluster.setDisk("a.shop_plain", {});
  await cluster.pass();
  await deploy([sized("shop_data", "5G"), local("shop_plain")]);
  await assertDenied(deploy([sized("shop_data", "6G")]), /total 6GiB/);
});

test("a volume counts until all of its copies are removed", async (t) => {
  const { cluster, deploy, remove, undeploy } = await open(t, { volumeBytes: 2 * GIB });
  await deploy([sized("shop_data", "1G", "2")]);
  await deploy([sized("shop_data", "1G", "2")], { replicas: 0 });
  await assert.rejects(remove("shop_data"), /in use by service shop_db/);
  await undeploy();
  await assertDenied(deploy([sized("shop_next")]), /total 3GiB/);
  cluster.lose("b");
  await assert.rejects(remove("shop_data"), /host-b has a copy and is down/);
  assert.deepEqual(cluster.states("shop_data"), ["a: active", "b: replica"]);
  cluster.bringBack("b");
  await remove("shop_data");
  assert.deepEqual([cluster.states("shop_data"), cluster.jobs()], [[], []]);
  await deploy([sized("shop_next")]);
});

test("a removal spares others' volumes, and one that fails has no later effect", async (t) => {
  const { cluster, remove } = await open(t);
  for (const name of ["data", "audit", "old"]) cluster.setDisk(`a.shop_${name}`, {});
  cluster.stacks.set("shop_audit", "");
  await cluster.pass();
  await assert.rejects(remove("shop_audit"), /no such volume/);
  await assert.rejects(remove("shop_old"), /node host-a has not reported which stack/);
  cluster.broken.set("a", "it is busy");
  await assert.rejects(remove("shop_data"), /host-a: it is busy/);
  cluster.silent.add("a");
  await assert.rejects(remove("shop_data", 5_000), /did not confirm/);
  assert.deepEqual(cluster.jobs(), []);
  const work = { $case: "remove", value: { stack: "shop", waits: false } } as const;
  cluster.commit((tx) => createJob(tx, { id: "j", ownerId: "j", nodeId: "a", volume: "shop_data", work }));
  cluster.newLeader();
  await cluster.pass();
  await cluster.pass(REMOVAL_MS);
  assert.deepEqual([cluster.jobs(), cluster.disks.size], [[], 3]);
});

test("restores count while they run, also those of a plain volume", async (t) => {
  const { cluster } = await open(t, { volumeBytes: GIB });
  cluster.addBackup({ volume: "shop_data", stack: "shop", capacityBytes: GIB });
  cluster.addBackup({ volume: "shop_plain", stack: "shop", sizeBytes: 2 * GIB });
  cluster.silent.add("a");
  await cluster.ok("restore shop_data --as shop_one --node a -d", "shop");
  await cluster.fails("restore shop_data --as shop_two", /total 2GiB/, "shop");
  await cluster.fails("restore shop_plain --as shop_two", /total 3GiB/, "shop");
  await cluster.fails("restore --stack shop", /total 2GiB/, "shop");
});

test("the reported use is what the limits count, and only admins read another user's", async (t) => {
  const { cluster, deploy } = await open(t, { backups: 3 });
  await deploy([local("shop_data")], schedule(2));
  await cluster.ok("backup shop_data", "shop");
  await deploy([local("shop_data"), sized("shop_more", "1G", "2")], schedule(2));
  const user = cluster.view.users.get("u1") ?? assert.fail();
  const asUser = { ...LOCAL, user, caller: { kind: "user", name: "ci", keyHash: "", addr: "" } } as const;
  const use = { replicas: 1, nanoCpus: 0, memoryBytes: 0, volumeBytes: 2 * GIB, backups: 3 };
  assert.deepEqual(await getQuotaUse(cluster.deps, { ref: "ci" }, LOCAL), use);
  assert.deepEqual(await getQuotaUse(cluster.deps, { ref: "self" }, asUser), use);
  await assertDenied(getQuotaUse(cluster.deps, { ref: "other" }, asUser), /only their own quotas/);
});

test("the backup limit rejects requests, and never stops a schedule", async (t) => {
  const { cluster, deploy, undeploy } = await open(t, { backups: 3 });
  const mounts = [local("shop_data")];
  await assertDenied(deploy(mounts, schedule(0)), /needs a rule under "keep"/);
  await assertDenied(deploy(mounts, schedule(4)), /would total 4/);
  await deploy(mounts, schedule(2));
  await cluster.ok("backup shop_data", "shop");
  await cluster.fails("backup shop_data", /total 4, of which schedules may keep 2, and the limit is 3/, "shop");
  await assertDenied(deploy(mounts, schedule(3)), /would total 4/);
  await cluster.ok("backup shop_data");
  for (let hour = 0; hour < 3; hour += 1) await cluster.pass(3_600_000);
  const ids = cluster.backups.map(({ id }) => id.slice(0, 8));
  assert.deepEqual(ids.map(Number), [1, 2, 4, 5]);
  await deploy(mounts, schedule(2));
  await cluster.fails(`destination rm-backup -f disk ${ids[1]}`, /admin role/, "shop");
  await cluster.fails("destination prune disk", /may not run `volume destination prune`/, "shop");
  await cluster.ok(`destination rm-backup disk ${ids[0]}`, "shop");
  await cluster.fails("backup shop_data", /until they leave the trash/, "shop");
  await cluster.purgeTrash();
  await cluster.ok("backup shop_data", "shop");
  await undeploy();
  await deploy(mounts, schedule(2));
  await deploy(mounts, schedule(2, "@daily"));
  await assertDenied(deploy(mounts, schedule(2, "@weekly")), /the limit is 3/);
});

test("a deployer can free the quota that an ended schedule fills, but not remove an admin's backups", async (t) => {
  const { cluster, deploy } = await open(t, { backups: 1 });
  await deploy([local("shop_data")], schedule(1));
  await cluster.ok("backup shop_data --schedule @hourly");
  await cluster.pass(3_600_000);
  await cluster.ok("backup shop_data --schedule @yearly");
  await cluster.pass(3_600_000);
  await deploy([local("shop_data")], { backups: { schedules: [] } });
  await cluster.fails("backup shop_data", /would total 2,/, "shop");
  const [shared, own] = cluster.backups.map(({ id }) => id);
  await cluster.fails(`destination rm-backup -f disk ${shared}`, /admin role/, "shop");
  await cluster.ok(`destination rm-backup disk ${own}`, "shop");
  await cluster.purgeTrash();
  await cluster.ok("backup shop_data", "shop");
});

for (const limits of [{ backups: 3 }, { volumeBytes: 2 * GIB }])
  for (const kind of ["service", "stack"])
    test(`of two concurrent ${kind}s, one fits ${JSON.stringify(limits)}, even with two writers`, async (t) => {
      const { ci, cluster, deploy } = await open(t, limits);
      await deploy([sized("shop_data")]);
      for (let count = 0; count < 2; count += 1) await cluster.ok("backup shop_data", "shop");
      const create = (name: string) => {
        const options = { labels: { [STACK_LABEL]: name }, ...schedule(1, "@daily", `${name}_data`) };
        const services = ["a", "b"].map((key) => ({
          spec: specOf(`${name}_${key}`, [sized(`${name}_data`)], options),
        }));
        if (kind === "service") return ci.createService({ spec: services[0]?.spec }, LOCAL);
        const messages = stackMessages(StackSpec.create({ name, services }), DeployOptions.create({ requestId: name }));
        return Array.fromAsync(ci.deployStack(messages, LOCAL));
      };
      await Promise.all([create("sh1"), assertDenied(create("sh2"), /would total (4|3GiB),/)]);
    });

test("a volume that a read-only mount created is not replicated to an excluded manager", async (t) => {
  const { cluster, deploy, undeploy } = await open(t, { excludeManagers: true });
  const role = NodeRole.MANAGER;
  cluster.changeNode("c", (node) => ({ ...node, role, spec: { ...node.spec, role } }));
  await deploy([{ ...sized("shop_data", "1G", "3"), readOnly: true }]);
  await undeploy();
  assert.deepEqual(cluster.states("shop_data"), ["a: active", "b: replica"]);
});

test("a deployer sees only the names of destinations", async (t) => {
  const { ci } = await open(t);
  const text = JSON.stringify(await Array.fromAsync(ci.listBackupDestinations({}, LOCAL)));
  assert.match(text, /"name":"disk"/);
  assert.doesNotMatch(text, /backups|hush|node-key/);
});
