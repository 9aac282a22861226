// Tests `operation ls`, `wait` and `cancel` against the real control API of a fake cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BackupDestination } from "../../../../proto/gen/backups.ts";
import { DeploymentState, withMeta } from "../../../../proto/model/service/stack.ts";
import { commandsIn, runLine, runOk } from "../../../support/cli/run-advice.ts";
import { type CommandOutcome, runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";
import { BackupCluster } from "../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../support/clusters/epoch-cluster.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";
import { shop } from "../docker/compose/support/project.ts";

/** The deployment ends as soon as the command waits for it. */
function run(cluster: StackCluster, ...words: readonly string[]): Promise<CommandOutcome> {
  const { client, fake } = cluster;
  const watchDeployment: typeof client.watchDeployment = (...call) => {
    cluster.finish();
    return client.watchDeployment(...call);
  };
  const clock = skippingClock(() => cluster.finish());
  return runCommand(words, { control: { ...client, watchDeployment }, clock, now: fake.nowMs });
}

async function deploying(image: string, cluster = new StackCluster()): Promise<readonly [StackCluster, string]> {
  await cluster.send(shop(`services: {web: {image: ${image}}}`).spec);
  while (cluster.fake.run());
  const { out } = await run(cluster, "operation", "ls", "-q", "--filter", "kind=deploy");
  assert.match(out, /^deploy-[0-9a-f]{8}\n$/);
  return [cluster, out.trim()];
}

test("operation ls prints a table, templates and JSON, and filters by kind, ID and subject", async () => {
  const [cluster, id] = await deploying("stuck");
  const ls = async (...flags: readonly string[]): Promise<string> =>
    (await run(cluster, "operation", "ls", ...flags)).out;
  assert.match(
    await ls(),
    /^ID +KIND +SUBJECTS +AUTHOR +STARTED +WAITING FOR\ndeploy-\w+ +deploy +stack shop +\S.* ago +service shop_web\n$/,
  );
  assert.equal(await ls("--format", "{{.Kind}} {{.Cancellable}}"), "deploy true\n");
  assert.match(await ls("--format", "json"), /"Summary":"stack shop is being deployed by /);
  for (const filter of ["stack=shop", `id=${id.slice(0, 9)}`]) assert.equal(await ls("-q", "-f", filter), `${id}\n`);
  for (const filter of ["stack=sho", "volume=shop", "kind=move"]) assert.equal(await ls("-q", "-f", filter), "");
  assert.match((await run(cluster, "operation", "ls", "-f", "kind=typo")).err, /must be one of .*\bdeploy, /);
});

test("operation ls truncates only the table, and not with --no-trunc", async () => {
  const [cluster, name] = [new StackCluster(), "w".repeat(50)];
  await cluster.send(shop(`services: {${name}: {image: stuck}}`).spec);
  while (cluster.fake.run());
  assert.match((await run(cluster, "operation", "ls")).out, /service shop_w+…\n$/);
  for (const flag of ["--no-trunc", "--format={{.WaitingFor}}"])
    assert.match((await run(cluster, "operation", "ls", flag)).out, new RegExp(`service shop_${name}\n$`));
});

test("operation wait succeeds only if the deploy does, also once it has ended", async () => {
  for (const [image, expected, message] of [
    ["web", 0, /deploy-\w+ \(stack shop\) succeeded\n$/],
    ["sick", 1, /deploy-\w+ \(stack shop\) failed: .*shop_web/],
  ] as const) {
    const [cluster, id] = await deploying(image);
    for (const refs of [[], [id]]) {
      const { code, err } = await run(cluster, "operation", "wait", ...refs);
      assert.match(err, message);
      assert.equal(code, expected);
    }
    assert.deepEqual(await run(cluster, "operation", "wait"), { code: 0, out: "", err: "" });
    assert.equal((await run(cluster, "operation", "cancel", id)).code, 1);
  }
  assert.match((await run(new StackCluster(), "operation", "wait", "typo")).err, /operation typo not found/);
});

test("operation cancel rolls a deploy back, and warns of the backup schedule that ends", async () => {
  const cluster = new StackCluster();
  const destination = withMeta(BackupDestination.create({ id: "d1", name: "disk" }));
  cluster.fake.commit((tx) => tx.backupDestinations.create(destination));
  const volumes = "volumes: {data: {x-tsswarm: {backup: {destination: disk, schedule: '@daily'}}}}";
  await cluster.send(shop(`services: {db: {image: stuck, volumes: ["data:/data"]}}\n${volumes}`).spec);
  while (cluster.fake.run());
  const { code, err, out } = await run(cluster, "operation", "cancel", "deploy");
  assert.match(err, /"@daily" of volume shop_data to disk ends/);
  assert.deepEqual([code, cluster.deployment.state], [0, DeploymentState.ROLLED_BACK]);
  const waited = await run(cluster, "operation", "wait", out.trim());
  assert.deepEqual([waited.code, waited.err], [1, `${out.trim()} (stack shop) was cancelled\n`]);
});

test("a move is listed beside `volume operations`, and cancelling it leaves the data where it is", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [replicated("data")]);
  await cluster.pass(60_000);
  const { nodeId } = cluster.first("db");
  cluster.silent.add("a").add("b");
  await runOk(cluster, "tsswarm volume move --detach data host-b");
  assert.equal(await cluster.ok("operations --format {{.Volume}},{{.Operation}},{{.Node}}"), "data,move,host-b\n");
  const listed = await runOk(cluster, "tsswarm operation ls -f volume=data --format {{.Kind}},{{.Subjects}}");
  assert.equal(listed, "move,volume data, node host-b\n");
  await runOk(cluster, "tsswarm operation cancel move");
  cluster.silent.clear();
  await cluster.pass(60_000);
  assert.deepEqual([await runOk(cluster, "tsswarm operation ls -q"), cluster.first("db").nodeId], ["", nodeId]);
});

test("an update cannot be cancelled, and the command that its error names ends it", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [replicated("data")]);
  await cluster.pass(60_000);
  await runOk(cluster, "tsswarm service update --detach --env-add A=1 --update-monitor 1h db");
  const { code, err } = await runLine(cluster, "tsswarm operation cancel update");
  assert.match(err, /^update-\w+ cannot be cancelled \(service db is being updated\): run /);
  assert.equal(code, 1);
  await runOk(cluster, `${commandsIn(err)[0]} --detach`);
  for (let round = 0; round < 3; round += 1) await cluster.pass(60_000);
  assert.equal(await runOk(cluster, "tsswarm operation ls -q"), "");
});
