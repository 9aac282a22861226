// The commands for destinations and single backups, the schedules in service specs, and what a deployer may do.

import assert from "node:assert/strict";
import { test } from "node:test";
import { confirmingLosses } from "../../../../../../deploy/client/operations/confirm-losses.ts";
import { createControl } from "../../../../../../manager/control/create-control.ts";
import { SwarmError } from "../../../../../../proto/base/errors.ts";
import { BackupRepository, BackupSchedule } from "../../../../../../proto/gen/backup-specs.ts";
import { UpdateServiceRequest } from "../../../../../../proto/gen/control.ts";
import type { ServiceSpec } from "../../../../../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL, clientOf } from "../../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../../support/cli/run-command.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { shop, web } from "../../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied, service } from "../../../control/users/deployer/support/bench.ts";

const YES = { confirm: (): Promise<void> => Promise.resolve() };

const daily = (volume: string, destination = "disk"): Pick<ServiceSpec, "backups"> => ({
  backups: { schedules: [BackupSchedule.create({ volume, destination, cron: "@daily" })] },
});

test("a destination is stored only if it is valid and its repository opens", async (t) => {
  const cluster = await BackupCluster.open(t);
  for (const [words, message] of [
    ["disk /other", /disk already exists/],
    ["new /backups/", /disk already uses this location/],
    ["a/b /other", /destination "a\/b" is not valid/],
    ["new backups", /must be s3:\/\/BUCKET\/PREFIX, sftp:\/\/USER@HOST\/PATH or an absolute path/],
    ["new s3://", /must be s3:\/\/BUCKET\/PREFIX, sftp:\/\/USER@HOST\/PATH or an absolute path/],
    ["new s3://bucket --endpoint s3.test", /a bucket needs credentials/],
    ["new s3://bucket --endpoint https://me:word@s3.test", /^invalid --endpoint: [^@]*$/],
    ["new s3://bucket --secret-access-key-file -", /only one file can be read from STDIN/],
    ["new /other --access-key-id key", /a directory takes no access key/],
  ] as const)
    await cluster.fails(`destination add ${words} --passphrase-file -`, message);
  assert.deepEqual(cluster.calls, ["connect /backups"]);
  cluster.errors.set("connect", new SwarmError("PermissionDenied", "wrong passphrase"));
  await cluster.fails("destination add new /other --passphrase-file -", /wrong passphrase/);
  await cluster.fails("destination update disk /other", /wrong passphrase/);
  assert.equal(await cluster.ok("destination ls --format {{.Name}}{{.Repository}}"), "disk/backups\n");
});

test("responses have no secrets, and an update keeps what it does not give", async (t) => {
  const cluster = await BackupCluster.open(t);
  const control = createControl(cluster.deps);
  const repository = BackupRepository.create({
    url: "s3:http://s3.test/b",
    accessKeyId: "id",
    secretAccessKey: "hush",
  });
  const added = await control.addBackupDestination({ name: "s3", repository, passphrase: "hush" }, LOCAL);
  assert.match(added.warnings.join(), /plain HTTP/);
  await cluster.ok("destination update s3 --access-key-id other");
  const { accessKeyId, secretAccessKey } = cluster.view.backupDestinations.byName("s3")[0]?.repository ?? {};
  assert.deepEqual([accessKeyId, secretAccessKey], ["other", "hush"]);
  await cluster.fails("backup --cluster-state", /choose one of disk, s3 with --to/);
  const listed = await Array.fromAsync(control.listBackupDestinations({}, LOCAL));
  const removed = await control.removeBackupDestination({ ref: "s3" }, LOCAL);
  assert.doesNotMatch(JSON.stringify([added, listed, removed]), /hush|node-key/);
});

test("a destination without its secrets fails visibly until it is updated", async (t) => {
  const cluster = await BackupCluster.open(t);
  await cluster.ok("backup --cluster-state --schedule @hourly");
  cluster.commit((tx) =>
    tx.backupDestinations.all().map((each) => tx.backupDestinations.update({ ...each, passphrase: "" })),
  );
  await cluster.pass(3_600_000);
  assert.match(cluster.state("").error, /without its secrets: set them with "tsswarm volume destination update disk"/);
  await cluster.fails("backups", /without its secrets/);
  await cluster.fails("destination update disk", /a passphrase is required/);
  await cluster.ok("destination update disk --passphrase-file -");
  await cluster.pass(60_000);
  assert.equal(cluster.state("").error, "");
  await cluster.fails("destination rm disk", /remove the schedules of the cluster's state/);
  await cluster.ok("backup --cluster-state --schedule none");
  await cluster.ok("destination rm disk");
  assert.deepEqual(
    [cluster.calls.at(-1), cluster.backups.length, cluster.view.backupStates.count()],
    ["removeKey", 1, 0],
  );
});

test("volume backup succeeds only if the backup exists", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [local("data")]);
  assert.equal(await cluster.ok("backup data"), "Backed up volume data (5B) to disk as 00000001.\n");
  assert.equal(await cluster.ok("backup --cluster-state -q"), "00000002\n");
  assert.equal(await cluster.ok("backups -q"), "00000002\n00000001\n");
  assert.equal(await cluster.ok("backups data -q"), "00000001\n");
  cluster.broken.set("a", "no space");
  await cluster.fails("backup data", /the backup of volume data failed: on node host-a: no space/);
  cluster.errors.set("storeState", new Error("ENOSPC"));
  await cluster.fails("backup --cluster-state", /the backup of the cluster's state failed: ENOSPC/);
  await cluster.fails("backups --schedules --from tape", /backup destination tape does not exist/);
  await cluster.fails("backup typo", /no node has volume typo/);
  await cluster.fails("backup data --node b", /that node does not have volume data/);
  await cluster.fails("backup", /specify a volume, or .* "tsswarm system backup"/);
  await cluster.fails("backup ", /volume name/);
  await cluster.fails("backup data --keep-last 1", /--keep-last needs a --schedule/);
  await cluster.fails("backup data --schedule nightly", /invalid schedule/);
  await cluster.fails("backup data --schedule none", /has no schedule/);
  await cluster.pass(3_600_000);
  assert.deepEqual([cluster.state("data").error, cluster.state("data").snapshotId], ["", cluster.backups[0]?.id]);
});

test("volume backup waits for one that started earlier, and then makes its own", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [local("data")]);
  cluster.silent.add("a");
  await cluster.ok("backup data -d");
  await cluster.fails("backup data -d", /already in progress/);
  await cluster.fails("destination rm disk", /wait for the backup of volume data/);
  const second = cluster.ok("backup data -q");
  for (let turn = 0; turn < 5; turn += 1) await cluster.pass();
  cluster.silent.clear();
  assert.equal(await second, "00000002\n");
});

test("a service's schedules are checked, kept by other updates, and restart no task", async (t) => {
  const cluster = await BackupCluster.open(t);
  const control = createControl(cluster.deps);
  const spec = specOf("db", [local("data")]);
  const update = async (next: ServiceSpec): Promise<number | undefined> => {
    const request = UpdateServiceRequest.create({ id: "db", version: cluster.service("db").meta.version });
    await confirmingLosses(YES, (confirmedLosses) =>
      control.updateService({ ...request, spec: next, confirmedLosses }, LOCAL),
    );
    await cluster.pass();
    return cluster.service("db").spec.backups?.schedules.length;
  };
  const { id } = cluster.start("db", [local("data")]);
  await assert.rejects(update({ ...spec, ...daily("data", "tape") }), /backup destination tape does not exist/);
  await assert.rejects(update({ ...spec, ...daily("other") }), /the service does not mount it/);
  const wide = specOf("web", [local("files")], { replicas: 2, ...daily("files") });
  await assert.rejects(control.createService({ spec: wide }, LOCAL), /one copy of it on each node.*single-copy/);
  assert.equal(await update({ ...spec, ...daily("data") }), 1);
  assert.equal(await update(spec), 1);
  assert.equal(await update({ ...spec, backups: { schedules: [] } }), undefined);
  assert.equal(await update({ ...spec, ...daily("data") }), 1);
  assert.equal(cluster.first("db").id, id);
  assert.equal(await update(specOf("db", [])), undefined);
});

test("a deployer backs up, lists and restores only the volumes of their stack", async (t) => {
  const cluster = await BackupCluster.open(t);
  for (const stack of ["shop", "bank"]) {
    cluster.start(`${stack}_db`, [local(`${stack}_data`)], { labels: { [STACK_LABEL]: stack } });
    await cluster.ok(`backup ${stack}_data`, stack);
  }
  await cluster.ok("backup --cluster-state");
  cluster.addBackup({ volume: "shop_data", stack: "bank" });
  assert.equal(await cluster.ok("backups -q", "shop"), "00000001\n");
  await cluster.fails("restore shop_data --as shop_x --backup 00000004", /has no backup/, "shop");
  for (const line of [
    ...["backup bank_data", "backup --cluster-state", "backups bank_data", "backups --cluster-state"],
    ...["restore bank_data --as shop_x", "restore shop_data --as bank_x", "restore bank_data --cancel"],
    ...["backup shop_data --schedule @daily", "destination check disk", "destination rm disk"],
  ])
    await cluster.fails(line, /user ci \(deployer\)/, "shop");
  cluster.createService("bank_x", specOf("bank_x", [local("shop_x")], { replicas: 0 }));
  await cluster.fails("restore shop_data --as shop_x", /which service bank_x uses/, "shop");
  for (const id of ["a", "b", "c"]) cluster.silent.add(id);
  await cluster.ok("backup shop_data -d", "shop");
  await cluster.ok("restore shop_data --as shop_old -d", "shop");
  const jobs = cluster.view.volumeJobs.all().filter(({ work }) => work?.$case !== "reserve");
  const stacks = jobs.map(({ work }) => work && "stack" in work.value && work.value.stack);
  assert.deepEqual(stacks, ["shop", "shop"]);
});

test("a deployer's stack schedules backups of its own volume, but not of one that was only granted", async (t) => {
  const bench = await Bench.open();
  const [destination] = (await BackupCluster.open(t)).view.backupDestinations.all();
  bench.fake.commit((tx) => tx.backupDestinations.create(destination ?? assert.fail()));
  bench.allow("volume=bank_data");
  const mounts = [local("shop_data"), local("bank_data")];
  await assertDenied(
    bench.create(service({ mounts }, {}, daily("bank_data"))),
    /scheduling backups of volume bank_data/,
  );
  bench.allow("volume=shop_ledger");
  await assertDenied(
    bench.create(service({ mounts: [local("shop_ledger")] }, {}, daily("shop_ledger"))),
    /scheduling backups of volume shop_ledger/,
  );
  const file = `${web("volumes: [data:/data]")}volumes: {data: {x-tsswarm: {backup: {destination: disk, schedule: "@daily"}}}}`;
  await assert.rejects(bench.submit(shop(file.replace("disk", "tape")).spec), /destination tape does not exist/);
  await bench.submit(shop(file).spec);
  while (bench.fake.run());
  assert.deepEqual(
    bench.fake.view.backupStates.all().map(({ stack }) => stack),
    ["shop"],
  );
  bench.finish();
  const plan = await bench.submit(shop("services: {other: {image: nginx}}").spec, { prune: true, dryRun: true });
  assert.match(plan.warnings.join(), /service shop_web: the backup schedule .* ends/);
  const { spec: unscheduled } = shop(`${web("volumes: [data:/data]")}volumes: {data: {}}`);
  await assert.rejects(bench.submit(unscheduled), /volume shop_data is still in use, but its backups end/);
  const { dataChanges } = await bench.submit(unscheduled, { dryRun: true });
  const { warnings } = await bench.submit(unscheduled, { dataChanges });
  assert.match(warnings.join(), /schedule "@daily" of volume shop_data to disk ends/);
  bench.finish();
  await bench.submit(shop(file).spec);
  bench.finish();
  const { err } = await runCommand(["stack", "rm", "--detach", "shop"], { control: clientOf(bench.control) });
  assert.match(err, /schedule "@daily" of volume shop_data to disk ends/);
});

test("a deployer's restore does not take the home from a node that may still have the data", async (t) => {
  const cluster = await BackupCluster.open(t);
  for (const [name, stack] of [
    ["shop_web", "shop"],
    ["shop_db_main", "shop_db"],
  ] as const)
    cluster.start(name, [local(`${stack}_data`)], { labels: { [STACK_LABEL]: stack }, constraints: ["node.id==a"] });
  await cluster.ok("backup shop_data", "shop");
  cluster.removeService("shop_db_main");
  cluster.updateService("shop_web", ({ labels }) => specOf("shop_web", [local("shop_data")], { labels, replicas: 0 }));
  await cluster.pass();
  for (const target of ["shop_db_data", "shop_data"])
    await cluster.fails(`restore shop_data --as ${target} --overwrite --node b`, /away from host-a/, "shop");
  assert.deepEqual(cluster.copies("shop_db_data"), ["a: shop_db_main"]);
  await cluster.ok("restore shop_data --overwrite", "shop");
  cluster.lose("a");
  await cluster.fails("restore shop_data --overwrite --node b", /away from host-a/, "shop");
  cluster.removeNode("a");
  await cluster.ok("restore shop_data --node b", "shop");
});

test("an update that ends the backups of a volume says so", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [local("data")], daily("data"));
  const warningsOf = async (source: string): Promise<readonly string[]> => {
    const request = UpdateServiceRequest.create({ id: "db", version: cluster.service("db").meta.version });
    const spec = specOf("db", [local(source)]);
    const { warnings } = await confirmingLosses(YES, (confirmedLosses) =>
      createControl(cluster.deps).updateService({ ...request, spec, confirmedLosses }, LOCAL),
    );
    return warnings;
  };
  assert.deepEqual(await warningsOf("data"), []);
  assert.match((await warningsOf("data2")).join(), /schedule "@daily" of volume data to disk ends/);
});

test("an update after which a schedule cannot work says so", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [local("data")], daily("data"));
  const warningsOf = async (replicas: number): Promise<string> => {
    const request = UpdateServiceRequest.create({ id: "db", version: cluster.service("db").meta.version });
    const spec = specOf("db", [local("data", { volumePerNode: replicas > 1 })], { replicas });
    const { warnings } = await confirmingLosses(YES, (confirmedLosses) =>
      createControl(cluster.deps).updateService({ ...request, spec, confirmedLosses }, LOCAL),
    );
    return warnings.join();
  };
  assert.doesNotMatch(await warningsOf(0), /backups/);
  assert.match(await warningsOf(2), /scheduled backups of volume data may now fail: .*one copy of it on each node/);
  assert.doesNotMatch(await warningsOf(1), /backups/);
});

test("a deployer cannot cancel an admin's restore into a new volume that only has their prefix", async (t) => {
  const cluster = await BackupCluster.open(t);
  for (const stack of ["shop", "bank"]) cluster.addBackup({ volume: `${stack}_data`, stack });
  for (const id of ["a", "b", "c"]) cluster.silent.add(id);
  await cluster.ok("restore bank_data --as shop_audit --detach");
  await cluster.fails("restore shop_audit --cancel", /may not cancel the restore/, "shop");
  await cluster.ok("restore shop_audit --cancel");
  await cluster.ok("restore shop_data --as shop_copy --detach", "shop");
  await cluster.ok("restore shop_copy --cancel", "shop");
});
