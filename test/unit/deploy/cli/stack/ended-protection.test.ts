// A command asks before it ends the backups or replicas of data that stays in use, or keeps fewer backups.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { syncStates } from "../../../../../manager/mechanisms/volumes/backups/states.ts";
import { VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { BackupSchedule } from "../../../../../proto/gen/backup-specs.ts";
import { BackupDestination } from "../../../../../proto/gen/backups.ts";
import { expiryStatusOf } from "../../../../../proto/model/service/expiry.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { BoundProject } from "./support/bound-project.ts";

const BACKUP = "{x-tsswarm: {backup: {destination: offsite, schedule: '0 3 * * *'}}}";
const keeping = (last: number, name = "shop_db"): string =>
  `db: {name: '${name}', x-tsswarm: {backup: {destination: offsite, schedule: '0 3 * * *', keep: {last: ${last}}}}}`;
const REPLICAS = "{driver_opts: {size: 1g, replicas: '2'}}";
const READER = "service create -d --no-resolve-image --name other --mount src=shop_db,dst=/db,ro db:1";

async function deployed(t: TestContext, mount: string, volumes: string): Promise<BoundProject> {
  const project = new BoundProject(t, {});
  const destination = withMeta(BackupDestination.create({ id: "d1", name: "offsite" }));
  project.cluster.fake.commit((tx) => tx.backupDestinations.create(destination));
  const volumeSupport = VolumeSupport.create({ btrfs: true });
  for (const { id } of project.cluster.fake.view.nodes.all())
    project.cluster.fake.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  project.edit({ db: [mount] }, `volumes: {${volumes}}`);
  await project.up();
  return project;
}

async function assertAsks(project: BoundProject, question: RegExp, ...flags: readonly string[]): Promise<void> {
  const before = project.cluster.fake.view.deployments.all();
  assert.match(await project.up("--plan", ...flags), question);
  const { code, err } = await project.tryUp(...flags);
  assert.equal(code, 1);
  assert.match(err, question);
  assert.match(err, /add --yes/);
  assert.deepEqual(project.cluster.fake.view.deployments.all(), before);
  await project.up("--yes", ...flags);
  await project.up(...flags);
}

async function assertRuns({ cluster }: BoundProject, line: string): Promise<string> {
  const { code, err, out } = await runCommand(line.split(" "), { control: cluster.client });
  assert.equal(code, 0, err);
  return err + out;
}

async function assertCommandAsks(project: BoundProject, line: string, question: RegExp): Promise<void> {
  const { client: control, fake } = project.cluster;
  const before = fake.view.services.all();
  const { code, err } = await runCommand(line.split(" "), { control });
  assert.match(err, question);
  assert.match(err, /add --yes/);
  assert.deepEqual([code, fake.view.services.all()], [1, before]);
  assert.match(await assertRuns(project, `${line} --yes`), question);
  // A pass removes a stack's services.
  if (fake.view.deployments.all().some(({ isRemoval }) => isRemoval)) fake.run();
  assert.notDeepEqual(fake.view.services.all(), before);
}

for (const [noun, settings] of [
  ["backups", BACKUP],
  ["replicas", REPLICAS],
] as const) {
  const replaced = new RegExp(`shop_new takes the place of volume shop_db, without its ${noun}`);

  test(`renaming a bound directory asks about its ${noun}`, async (t) => {
    const project = await deployed(t, "./pg:/db", `dir.pg: ${settings}`);
    project.edit({ db: ["./pg17:/db/17"] }, `volumes: {dir.pg: ${settings}}`);
    await assertAsks(project, new RegExp(`shop_dir.pg17 takes the place of volume shop_dir.pg, without its ${noun}`));
  });

  test(`renaming a volume asks about its ${noun}, also if its service is renamed`, async (t) => {
    for (const key of ["db", "sql"]) {
      const project = await deployed(t, "db:/db", `db: ${settings}`);
      project.edit({ [key]: { image: "db:1", volumes: ["new:/db"] } }, "volumes: {new: {}}");
      await assertAsks(project, replaced, "--remove-orphans");
    }
  });

  const ended = new RegExp(`volume shop_db is still in use, but its ${noun} end`);

  test(`a removal asks before it ends the ${noun} of a volume that another service uses`, async (t) => {
    for (const line of ["service rm shop_db", "stack rm -d shop", "down -d -p shop"]) {
      const project = await deployed(t, "db:/db", `db: ${settings}`);
      await assertRuns(project, READER);
      const { client } = project.cluster;
      await assert.rejects(client.removeService({ ref: "shop_db" }, LOCAL), /use "tsswarm service rm --yes"/);
      await assert.rejects(client.removeStack({ stack: "shop", requestId: "" }, LOCAL), /"tsswarm stack rm --yes"/);
      await assertCommandAsks(project, line, ended);
    }
  });

  test(`pruning the only writer asks about the ${noun}, and removing all users does not`, async (t) => {
    for (const line of ["", "stack rm -d shop", "service rm shop_db shop_report"]) {
      const project = await deployed(t, "db:/db", `db: ${settings}`);
      project.edit({ db: ["db:/db"], report: ["db:/db:ro"] }, `volumes: {db: ${settings}}`);
      await project.up();
      project.edit({ report: ["db:/db:ro"] }, `volumes: {db: ${noun === "backups" ? "{}" : settings}}`);
      if (line === "") await assertAsks(project, ended, "--remove-orphans");
      else assert.doesNotMatch(await assertRuns(project, line), /still in use/);
    }
  });

  test(`docker stack rm removes the writer with the ${noun} before its stack's reader and job`, async (t) => {
    const project = await deployed(t, "db:/db", `db: ${settings}`);
    const seed = { volumes: ["db:/db"], deploy: { mode: "replicated-job" } };
    project.edit({ db: ["db:/db"], report: ["db:/db:ro"], seed }, `volumes: {db: ${settings}}`);
    await project.up();
    const { client, fake } = project.cluster;
    for (const { id } of ["db", "report", "seed"].map((key) => project.cluster.service(`shop_${key}`)))
      await client.removeService({ ref: id }, LOCAL);
    fake.settle();
    assert.deepEqual(fake.view.services.all(), []);
  });

  test(`an expiry pauses instead of ending the ${noun} of a volume that another service uses`, async (t) => {
    const project = await deployed(t, "db:/db", `db: ${settings}`);
    const { cluster } = project;
    assert.equal((await project.stackDeploy("--expires", "1m", "--force-expiry", "--yes")).code, 0);
    await assertRuns(project, READER);
    const endMs = cluster.fake.nowMs + 70_000;
    cluster.until(() => cluster.fake.nowMs > endMs);
    assert.deepEqual(cluster.fake.view.expirations.all().map(expiryStatusOf), ["paused"]);
    await assertCommandAsks(project, "stack expire -d shop", ended);
  });

  test(`an update asks before it replaces a volume with ${noun}, but not for other mounts`, async (t) => {
    const project = await deployed(t, "db:/db", `db: ${settings}`);
    for (const flags of ["--mount-add src=one,dst=/tmp", "--mount-add src=two,dst=/tmp", "--mount-rm /tmp"])
      await assertRuns(project, `service update -d shop_db ${flags}`);
    const line = "service update -d shop_db --mount-add src=shop_new,dst=/db";
    assert.match(await assertRuns(project, `${line} --plan`), replaced);
    await assertCommandAsks(project, line, replaced);
  });

  test(`an update asks before a copy on each node ends the ${noun}`, async (t) => {
    const project = await deployed(t, "db:/db", `db: ${settings}`);
    await assertCommandAsks(project, "service update -d shop_db --replicas 2 --mount-update dst=/db,per-node", ended);
  });

  test(`a rollback asks before it ends the ${noun}, and fails for a client that cannot ask`, async (t) => {
    const project = await deployed(t, "db:/db", "db: {driver_opts: {size: 1g}}");
    project.edit({ db: ["db:/db"] }, `volumes: {db: ${settings}}`);
    await project.up();
    const { id, meta } = project.cluster.service("shop_db");
    const request = { id, version: meta.version, spec: undefined, rollbackTo: 0 };
    await assert.rejects(project.cluster.client.updateService(request, LOCAL), /use "tsswarm service rollback --yes"/);
    await assertCommandAsks(project, "service rollback -d shop_db", ended);
  });

  test(`${noun} that move along, or end with the use of the data, need no question`, async (t) => {
    const project = await deployed(t, "db:/db", `db: ${settings}`);
    project.edit({ db: ["new:/db"] }, `volumes: {new: ${settings}}`);
    await project.up();
    project.edit({ db: [] });
    await project.up();
  });
}

test("a file that lacks the override with the backups or replicas asks", async (t) => {
  const project = await deployed(t, "db:/db", `db: ${BACKUP}`);
  project.edit({ db: ["db:/db"] }, "volumes: {db: {}}");
  assert.match((await project.stackDeploy()).err, /volume shop_db is still in use, but its backups end/);
  await assertAsks(project, /volume shop_db is still in use, but its backups end/);
  const other = await deployed(t, "db:/db", `db: ${REPLICAS}`);
  other.edit({ db: ["db:/db"] }, "volumes: {db: {driver_opts: {size: 1g}}}");
  await assertAsks(other, /volume shop_db is still in use, but its replicas end/);
});

test("giving each node its own copy asks about the backups that the CLI has scheduled", async (t) => {
  const project = await deployed(t, "db:/db", "db: {}");
  const schedules = [BackupSchedule.create({ volume: "shop_db", destination: "offsite", cron: "0 3 * * *" })];
  project.cluster.fake.commit((tx) => {
    for (const each of tx.backupDestinations.all()) tx.backupDestinations.update({ ...each, schedules });
  });
  const scaled = (key: string): void =>
    project.edit({ db: { volumes: ["db:/db"], scale: 2, "x-tsswarm": { [key]: ["db"] } } }, "volumes: {db: {}}");
  scaled("single_copy_volumes");
  await project.up();
  scaled("per_node_volumes");
  await assertAsks(project, /volume shop_db is still in use, but its backups end/);
});

test("a service outside a stack is asked before it drops its replicas", async (t) => {
  const project = await deployed(t, "db:/db", "db: {}");
  const mount = "src=own,dst=/own,volume-opt=size=1g";
  await assertRuns(
    project,
    `service create -d --no-resolve-image --name own --mount ${mount},volume-opt=replicas=2 db:1`,
  );
  await assertCommandAsks(
    project,
    `service update -d own --mount-add ${mount}`,
    /own is still in use, but its replicas end/,
  );
});

test("removing a mount ends its backups without a question only if no other service uses the volume", async (t) => {
  const project = await deployed(t, "db:/db", `db: ${BACKUP}`);
  const line = "service update -d shop_db --mount-rm /db";
  assert.doesNotMatch(await assertRuns(project, `${line} --plan`), /still in use/);
  await assertRuns(project, READER);
  await assertCommandAsks(project, line, /volume shop_db is still in use, but its backups end/);
});

test("a deploy and a rollback ask before a schedule keeps fewer backups", async (t) => {
  const project = await deployed(t, "db:/db", keeping(9));
  project.edit({ db: ["db:/db"] }, `volumes: {${keeping(3)}}`);
  await assertAsks(project, /would keep last 3 instead of last 9/);
  project.edit({ db: ["db:/db"] }, `volumes: {${keeping(5)}}`);
  await project.up();
  await assertCommandAsks(project, "service rollback -d shop_db", /would keep last 3 instead of last 5/);
});

async function assertAsksOnReturn(t: TestContext, name: string, end: (project: BoundProject) => Promise<unknown>) {
  const project = await deployed(t, "db:/db", keeping(9, name));
  const sync = (): void =>
    project.cluster.fake.commit((tx) => void syncStates(tx, { limit: 100, newId: () => "b1", now: tx.atMs }));
  sync();
  await end(project);
  sync();
  project.edit({ db: ["db:/db"] }, `volumes: {${keeping(3, name)}}`);
  await assertAsks(project, /would keep last 3 instead of last 9/);
}

test("a stack that was removed asks before it returns with a schedule that keeps fewer backups", async (t) => {
  for (const name of ["shop_db", "data-{{ .Service.Name }}"])
    await assertAsksOnReturn(t, name, async (project) => assert.equal((await project.down()).code, 0));
});

test("so does a schedule that ended with its service, or with a deploy", async (t) => {
  await assertAsksOnReturn(t, "shop_db", (project) => assertRuns(project, "service rm shop_db"));
  await assertAsksOnReturn(t, "shop_db", (project) => {
    project.edit({ db: ["db:/db"] }, "volumes: {db: {}}");
    return project.up("--yes");
  });
});
