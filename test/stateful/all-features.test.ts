// Seeded operations on a cluster with every feature on. None loses an acknowledged row, and only power cuts may fail a
// request.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { DatabaseLab, VOLUME } from "./support/database-lab.ts";
import { clusterPowerCut, crash, leaderLoss } from "./support/failures.ts";
import { type Operation, type Situation, assertUndisturbed, pick } from "./support/operation.ts";
import { runScenario } from "./support/scenario.ts";
import { Shop, WEB, WEB_REPLICAS } from "./support/shop.ts";

const WORKERS = ["w1", "w2"];

const database = await DatabaseLab.open("copied", { workers: WORKERS.length });
const { ledger, machines } = database;
const shop = new Shop(database);

/** No request may fail during the operation, at one of these routers. */
function serving(operation: Operation, routers: readonly string[] = machines.names): Operation {
  return (situation) => shop.underTraffic(pick(situation.random, routers), () => operation(situation));
}

/** The database must also keep running. */
function harmless(action: () => Promise<unknown>): Operation {
  return serving(async (situation) => {
    await action();
    await assertUndisturbed(situation);
  });
}

async function brokenRelease(): Promise<void> {
  const { code, stdout, stderr } = await shop.deploy('ENTRYPOINT ["false"]');
  assert.equal(code, 1, stdout + stderr);
  assert.match(stderr, /was rolled back/);
}

async function autoscale(situation: Situation): Promise<void> {
  await machines.lab.untilRunning(WEB, WEB_REPLICAS.min);
  await harmless(() => machines.lab.untilRunning(WEB, WEB_REPLICAS.max))(situation);
}

async function move({ task }: Situation): Promise<void> {
  await machines.run(["volume", "move", VOLUME, ...WORKERS.filter((node) => node !== task.node)]);
  assert.notEqual((await database.task()).node, task.node);
}

async function drain({ task }: Situation): Promise<void> {
  await machines.run(["node", "drain", "--move-volumes", "--wait", task.node]);
  assert.notEqual((await database.task()).node, task.node);
  await machines.run(["node", "update", "--availability", "active", task.node]);
}

/** A restore and a failover drop the rows that are newer than their copy, so there must be none. */
function withoutWrites(operation: Operation): Operation {
  return async (situation) => {
    await ledger.stop();
    await operation(situation).finally(() => ledger.start());
  };
}

async function restore(): Promise<void> {
  const id = (await shop.run(["volume", "backup", "--quiet", VOLUME])).trim();
  await ledger.truncate();
  await shop.run(["volume", "restore", VOLUME, "--backup", id, "--overwrite", "--stop"]);
}

async function failover({ task }: Situation): Promise<void> {
  const replica = await database.nextReplica();
  await machines.powerOff([task.node]);
  await machines.untilDown(task.node);
  await machines.run(["volume", "failover", VOLUME, "--force"]);
  assert.equal((await database.task()).node, replica);
  await machines.start(task.node);
  // Until the old copy is retired, no move to its node can start.
  assert.equal(await database.nextReplica(), task.node);
}

const operations = {
  release: harmless(() => shop.release()),
  "broken-release": harmless(brokenRelease),
  "ca-rotation": harmless(() => machines.run(["swarm", "ca", "--rotate", "--quiet"])),
  "unlock-key": harmless(() => machines.newUnlockKey()),
  autoscale,
  crash: serving(crash),
  move: serving(move),
  drain: serving(drain, machines.managers),
  restore: serving(withoutWrites(restore)),
  "leader-loss": serving(leaderLoss, WORKERS),
  failover: withoutWrites(failover),
  "cluster-power-cut": clusterPowerCut,
};

test("with every feature on, rows are kept, requests are answered and replicas and backups go on", async () => {
  const count = 2 * Object.keys(operations).length;
  await runScenario(database, { operations, count, deploy: () => shop.setUp(), check: () => shop.check() });
  assert.notEqual(await database.nextReplica(), (await database.task()).node);
  let schedules = "";
  await eventually(
    async () => /seconds? ago .* ok\b/.exec((schedules = await shop.run(["volume", "backups", "--schedules"])))?.[0],
    () => `a scheduled backup has succeeded within the last minute:\n${schedules}`,
    { stepMs: 2_000 },
  );
});
