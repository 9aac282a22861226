// The advice for lost and blocked volumes. Every suggested command is run as printed.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CATALOG } from "../../../../../manager/features/catalog.ts";
import { stopAdvice } from "../../../../../manager/lifecycle/volumes/stop-advice.ts";
import { AutoscalePolicy } from "../../../../../proto/gen/route-specs.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { VolumeDisk_State } from "../../../../../proto/gen/volumes.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { BackupCluster } from "../../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { commandsIn, runLine, runOk } from "../../../../support/cli/run-advice.ts";
import { local, type SpecOptions } from "../../../../support/clusters/volume-cluster.ts";

const HOUR_MS = 3_600_000;
const AUTOSCALED = { autoscale: AutoscalePolicy.create({ min: 1, max: 1 }) };

/** The home is on a and has a backup. Node b has a replica, and c an older copy. */
async function database(t: TestContext, options: SpecOptions = {}): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [replicated("data")], options);
  cluster.setDisk("c.data", {});
  await cluster.ok("backup data");
  await cluster.pass(3 * HOUR_MS);
  return cluster;
}

const [FAILOVER, RESTORE] = ["volume failover data --force", "volume restore data --overwrite"];
const [USE, FORGET] = ["volume use data host-c", "volume forget data"];
const TROUBLES: Readonly<Record<string, readonly [(cluster: BackupCluster) => void, readonly string[]]>> = {
  down: [(cluster) => cluster.lose("a"), [FAILOVER, RESTORE, USE, FORGET]],
  removed: [(cluster) => cluster.removeNode("a"), [FAILOVER, RESTORE, USE, FORGET]],
  missing: [
    (cluster) => {
      cluster.disks.delete("a.data");
      cluster.reportVolumes("a");
      cluster.report(cluster.first("db"), TaskState.FAILED);
    },
    ["volume failover data", "volume restore data", USE, FORGET],
  ],
};

for (const [trouble, [cause, expected]] of Object.entries(TROUBLES))
  for (const [kind, options] of Object.entries({ "a fixed": {}, "an autoscaled": AUTOSCALED }))
    test(`each remedy for a home that is ${trouble} gets ${kind} service running`, async (t) => {
      for (const command of expected) {
        const cluster = await database(t, options);
        const old = cluster.first("db");
        cause(cluster);
        await cluster.pass();
        await cluster.pass(60_000);
        assert.deepEqual(
          commandsIn(cluster.reasonOf("db")),
          expected.map((each) => `tsswarm ${each}`),
        );
        await runOk(cluster, `tsswarm ${command}`);
        // An empty volume needs a node without a copy.
        cluster.addNode("d");
        cluster.setBtrfs("d", true);
        await cluster.pass(60_000);
        assert.notEqual(cluster.first("db").id, old.id, command);
      }
    });

test("all commands give the same remedies, with an age that is not stored", async (t) => {
  const cluster = await database(t);
  cluster.lose("a");
  await cluster.pass();
  const stored = cluster.reasonOf("db");
  await cluster.pass(2 * HOUR_MS);
  cluster.newLeader();
  await cluster.pass();
  assert.equal(cluster.reasonOf("db"), stored);
  const alert = CATALOG.alertChecks.find(({ event }) => event === "node-down")?.find(cluster.view, "a", cluster.nowMs);
  assert.deepEqual(typeof alert === "object" && commandsIn(alert.reason), commandsIn(stored));
  for (const line of [
    "why db",
    "service ps db",
    "service scale db=1",
    "volume backup data",
    "volume move data host-b",
    "node rm host-a",
  ]) {
    const { err, out } = await runLine(cluster, `tsswarm ${line}`);
    assert.deepEqual([...new Set(commandsIn(out + err))], commandsIn(stored), `${line}: ${out}${err}`);
    assert.match(out + err, /last backup \S+, 5 hours ago/, line);
  }
  const prompt = await runOk(cluster, "tsswarm volume forget data");
  assert.match(prompt, /Instead, you can .*volume failover.*5 hours ago.*"tsswarm volume restore data/);
});

test("a deployer can run the remedies that are not marked as an admin's", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("shop_db", [local("shop_data", { volumeStack: "shop" })], { labels: { [STACK_LABEL]: "shop" } });
  await cluster.ok("backup shop_data", "shop");
  const own = (): readonly string[] =>
    commandsIn(cluster.reasonOf("shop_db").replace(/have an admin [^"]*"[^"]*"/g, ""));
  cluster.lose("a");
  await cluster.pass();
  assert.deepEqual(own(), []);
  cluster.removeNode("a");
  await cluster.pass(60_000);
  assert.deepEqual(own(), ["tsswarm volume restore shop_data"]);
  await runOk(cluster, own().join(), "shop");
  await cluster.pass(60_000);
  assert.notEqual(cluster.first("shop_db").nodeId, "a");
});

test("each remedy for a drained home is accepted, and an ambiguous hostname becomes an ID", async (t) => {
  for (const index of [0, 1, 2, 3]) {
    const cluster = await BackupCluster.open(t);
    cluster.start("db", [local("data")]);
    cluster.setDisk("b.data", {});
    cluster.changeNode("c", (node) => ({ ...node, description: { ...node.description, hostname: "host-b" } }));
    cluster.setAvailability("a", NodeSpec_Availability.DRAIN);
    await cluster.pass();
    const commands = commandsIn(cluster.reasonOf("db"));
    assert.deepEqual([commands.length, commands[2]], [4, "tsswarm volume use data b"]);
    await runOk(cluster, commands[index] ?? "");
  }
});

test("the advice names a newer sealed copy, even on a node that takes no tasks", async (t) => {
  const cluster = await BackupCluster.open(t);
  const task = cluster.start("db", [local("data")]);
  cluster.setAvailability("b", NodeSpec_Availability.PAUSE);
  cluster.setDisk("a.data", { state: VolumeDisk_State.RETIRED, lineage: "x" });
  cluster.setDisk("b.data", { state: VolumeDisk_State.SEALED, lineage: "x", epoch: 5 });
  for (const node of ["a", "b"]) cluster.reportVolumes(node);
  cluster.report(task, TaskState.FAILED);
  await cluster.pass();
  await cluster.pass(60_000);
  assert.equal(commandsIn(cluster.reasonOf("db"))[0], "tsswarm volume use data host-b");
  await runOk(cluster, "tsswarm volume use data host-b");
  cluster.setAvailability("b", NodeSpec_Availability.ACTIVE);
  await cluster.pass(60_000);
  assert.equal(cluster.first("db").nodeId, "b");
});

const MODES: Readonly<Record<string, SpecOptions>> = {
  replicated: {},
  autoscaled: AUTOSCALED,
  global: { mode: { $case: "global", value: {} } },
};

for (const [mode, options] of Object.entries(MODES))
  test(`the advice to stop a task works if its service is ${mode}`, async (t) => {
    const cluster = await BackupCluster.open(t);
    if (mode === "global") cluster.exempt.add("db");
    const task = cluster.start("db", [local("data")], options);
    const isRunning = (): boolean => cluster.running("db").some(({ nodeId }) => nodeId === task.nodeId);
    const [stop = "", start = "tsswarm service scale db=1"] = commandsIn(stopAdvice(cluster.view, task));
    if (mode !== "global") assert.equal(commandsIn((await cluster.cli("forget -f data")).err)[0], stop);
    await runOk(cluster, stop);
    await cluster.pass(60_000);
    assert.equal(isRunning(), false);
    await runOk(cluster, start);
    assert.equal(isRunning(), true);
    assert.equal(cluster.view.services.get("db")?.spec.autoscale?.max, options.autoscale?.max);
  });
