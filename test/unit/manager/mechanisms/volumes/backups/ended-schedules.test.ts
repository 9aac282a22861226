// The warnings of rollbacks that end a backup schedule, and the alert about data that lost one.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { DaemonClient } from "../../../../../../deploy/client/client.ts";
import { confirmingLosses } from "../../../../../../deploy/client/operations/confirm-losses.ts";
import { serveAction } from "../../../../../../deploy/dashboard/server/actions/serve.ts";
import { createControl } from "../../../../../../manager/control/create-control.ts";
import { deployerControl } from "../../../../../../manager/control/deployer/control.ts";
import { BackupDestination } from "../../../../../../proto/gen/backups.ts";
import { User, UserRole } from "../../../../../../proto/gen/users.ts";
import { backupScheduleEnded } from "../../../../../../proto/model/monitoring/volume-conditions.ts";
import { STACK_LABEL, withMeta } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";
import { shop } from "../../../../deploy/docker/compose/support/project.ts";
import { database, reportData, schedule } from "./support/series.ts";

const ENDS = /"@daily" of volume shop_data to disk ends/;
const DAILY = "x-tsswarm: {backup: {destination: disk, schedule: '@daily'}}";

const file = (image: string, volume = DAILY): string => `
services: {db: {image: ${image}, volumes: ["data:/data"], deploy: {update_config: {failure_action: rollback}}}}
volumes: {data: {${volume}}}`;

async function deployed(text = file("db", "")): Promise<StackCluster> {
  const cluster = new StackCluster();
  cluster.fake.commit((tx) =>
    tx.backupDestinations.create(withMeta(BackupDestination.create({ id: "d1", name: "disk" }))),
  );
  await cluster.deploy(shop(text).spec);
  return cluster;
}

async function stderrOf({ client }: StackCluster, line: string, input = ""): Promise<string> {
  return (await runCommand(line.split(" "), { control: client, stdin: Readable.from([Buffer.from(input)]) })).err;
}

function removeVolume(cluster: BackupCluster, name: string): void {
  cluster.disks.delete(`a.${name}`);
  reportData(cluster, "a", { name, removed: true, present: false });
}

test("a detached deploy and its cancellation warn of a new schedule, and not of one that stays", async () => {
  for (const [volume, expected] of [
    ["", ENDS],
    [DAILY, /^$/],
  ] as const) {
    const cluster = await deployed(file("db", volume));
    assert.match(await stderrOf(cluster, "stack deploy -d --resolve-image never -c - shop", file("stuck")), expected);
    cluster.until(() => cluster.service("shop_db").spec.task.container.image.startsWith("stuck"));
    assert.match(await stderrOf(cluster, "stack cancel -d shop"), expected);
  }
});

test("stack wait warns after the rollback of a stack, of its new service, or of only the service", async () => {
  for (const [first, noRollback] of [
    [undefined, false],
    ["services: {web: {image: web}}", false],
    [undefined, true],
  ] as const) {
    const cluster = await deployed(first);
    await cluster.deploy(shop(file("sick")).spec, { noRollback });
    assert.match(await stderrOf(cluster, "stack wait -q shop"), ENDS);
  }
});

test("an update warns if its automatic rollback would return to a version without the schedule", async () => {
  for (const [image, expected] of [
    ["stuck", /if this update is rolled back, .* of volume shop_data to disk ends/],
    ["db", /^$/],
  ] as const) {
    const cluster = await deployed();
    await cluster.deploy(shop(file(image)).spec, { noRollback: true, timeoutMs: 20_000 });
    assert.match(await stderrOf(cluster, "stack wait shop"), expected);
    assert.match(await stderrOf(cluster, "service update -d --env-add A=1 shop_db"), expected);
  }
});

test("a service's rollback asks first, and warns in the dashboard's plan and when it is detached", async (t) => {
  const cluster = await deployed();
  await cluster.deploy(shop(file("db")).spec);
  const client = {
    control: () => Promise.resolve(cluster.client),
    local: () => Promise.resolve({}),
  } as unknown as DaemonClient;
  const action = JSON.stringify({ kind: "rollback", service: "shop_db", revision: 0 });
  const items = await Array.fromAsync(serveAction({ client, env: undefined, signal: t.signal }, { action, token: "" }));
  assert.match(items.flatMap((item) => (item.type === "plan" ? item.plan.warnings : [])).join(), ENDS);
  const loss = { name: "shop_db", text: "volume shop_data is still in use, but its backups end" };
  assert.partialDeepStrictEqual(items.at(-1), { plan: { loss } });
  assert.match(await stderrOf(cluster, "service rollback -d --yes shop_db"), ENDS);
});

test("a confirmed removal alerts until someone decides about the volume", async (t) => {
  for (const decision of ["--dismiss-alerts", "--schedule @daily"]) {
    const cluster = await database(t, [schedule("@daily", {})]);
    cluster.start("report", [{ ...local("data"), readOnly: true }]);
    await cluster.ok("backup data");
    await confirmingLosses({ confirm: () => Promise.resolve() }, (confirmedLosses) =>
      createControl(cluster.deps).removeService({ ref: "db", confirmedLosses }, LOCAL),
    );
    cluster.newLeader();
    await cluster.pass(60_000);
    assert.match(JSON.stringify(backupScheduleEnded(cluster.state("data"))), /may still be in use/);
    await cluster.ok(`backup data ${decision}`);
    await cluster.pass();
    assert.equal(backupScheduleEnded(cluster.state("data")), "well");
  }
});

test("the alert that 0.4.0 raised for a Docker client's removal outlasts the upgrade", async (t) => {
  const cluster = await database(t, [schedule("@daily", {})]);
  await cluster.ok("backup data");
  cluster.commit((tx) => tx.backupStates.update({ ...cluster.state("data"), endedSilently: true }));
  await createControl(cluster.deps).removeService({ ref: "db" }, LOCAL);
  cluster.newLeader();
  await cluster.pass(60_000);
  assert.match(JSON.stringify(backupScheduleEnded(cluster.state("data"))), /may still be in use/);
});

test("a deployer removes a service with a schedule without a question or an alert if its data is not in use", async (t) => {
  const cluster = await BackupCluster.open(t);
  const backups = { schedules: [schedule("@daily", {})] };
  cluster.start("db", [local("data")], { backups, labels: { [STACK_LABEL]: "shop" } });
  await cluster.pass();
  const user = normalizeUser(
    User.fromPartial({ id: "u1", spec: { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] } }),
  );
  cluster.commit((tx) => tx.users.create(user));
  await deployerControl(cluster.deps, user).removeService({ ref: "db" }, LOCAL);
  await cluster.pass(60_000);
  assert.deepEqual([cluster.state("data").schedules, backupScheduleEnded(cluster.state("data"))], [[], "well"]);
});

test("a volume of standalone containers alerts from the end of its schedule until it is removed", async (t) => {
  const cluster = await database(t, []);
  cluster.setDisk("a.files", {});
  await cluster.pass();
  await cluster.ok("backup files --schedule @daily");
  await cluster.pass();
  await cluster.ok("backup files --schedule none");
  await cluster.pass();
  assert.match(JSON.stringify(backupScheduleEnded(cluster.state("files"))), /may still be in use/);
  removeVolume(cluster, "files");
  await cluster.pass();
  assert.equal(backupScheduleEnded(cluster.state("files")), "well");
});
