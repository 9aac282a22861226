// Replicas and backups of PostgreSQL on btrfs, and a failover to a replica.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runProgram } from "../cluster/support/program.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { backups } from "./support/backups.ts";
import { checkCopies, deployPgbench } from "./support/copies.ts";
import { DatabaseLab, VOLUME } from "./support/database-lab.ts";
import { checkedTransactions } from "./support/pgbench.ts";

const database = await DatabaseLab.open("copied");
const { ledger, machines } = database;
const image = await deployPgbench(database);

/** Waits for a replica that is newer than the call, and returns its node. */
function nextReplica() {
  const startMs = Date.now();
  return machines.lab.until(
    (view) => view.volumes(VOLUME).find(({ disk }) => (disk?.replicatedAtMs ?? 0) > startMs)?.hostname,
  );
}

test("every replica under pgbench recovers", () =>
  checkCopies(database, image, async () => {
    const node = await nextReplica();
    const paths = await machines.run(["volume", "snapshots", VOLUME, "--format", "{{.Path}}"], node);
    return async (dir) => {
      const { code, stderr } = await runProgram(["cp", "--archive", paths.trim().split("\n").at(-1) ?? "", dir]);
      assert.equal(code, 0, stderr);
    };
  }));

test("every backup of a sized volume under pgbench recovers", async () => {
  await checkCopies(database, image, await backups(database));
});

test("a failover keeps every replicated row, and the returning node keeps its copy as a snapshot", async (t) => {
  t.after(() => ledger.stop());
  const { node } = await database.task();
  ledger.start();
  await ledger.untilWritable();
  await ledger.stop();
  const replica = await nextReplica();
  await machines.powerOff([node]);
  await machines.untilDown(node);
  await machines.run(["volume", "failover", VOLUME, "--force"]);
  const task = await database.task();
  assert.equal(task.node, replica);
  ledger.start();
  await ledger.untilWritable();

  await machines.start(node);
  await eventually(async () => {
    const { stdout } = await machines.attempt(["volume", "snapshots", VOLUME, "--format", "{{.Kind}}"], node);
    return /^kept$/m.test(stdout) || undefined;
  });
  assert.notEqual(await nextReplica(), replica);
  assert.deepEqual(await database.task(), task);
  await ledger.verify();
  await ledger.amcheck();
  await checkedTransactions(machines.lab.lab, machines.lab.address(replica));
});
