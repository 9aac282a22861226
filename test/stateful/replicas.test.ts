// Replicas and backups of PostgreSQL on btrfs, and a failover to a replica.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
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

async function must(...words: readonly string[]): Promise<void> {
  const { code, stderr } = await runProgram(words);
  assert.equal(code, 0, stderr);
}

/**
 * The node deletes a received snapshot as soon as the next one is complete, so this takes a snapshot of it that the
 * node leaves alone. Returns its path, or nothing if the listed one was already superseded.
 */
async function holdSnapshot(node: string): Promise<string | undefined> {
  const paths = await machines.run(["volume", "snapshots", VOLUME, "--format", "{{.Path}}"], node);
  const newest = paths.split("\n").findLast((path) => path.includes(`/${node}/`)) ?? "";
  assert.match(newest, /\/snapshots\/[^/]+\/data$/);
  const held = join(newest, "../../../held");
  const { code, stderr } = await runProgram(["btrfs", "subvolume", "snapshot", "-r", newest, held]);
  assert.ok(code === 0 || !existsSync(newest), stderr);
  return code === 0 ? held : undefined;
}

test("every replica under pgbench recovers", () =>
  checkCopies(database, image, async () => {
    const node = await database.nextReplica();
    const held = await eventually(() => holdSnapshot(node));
    return async (dir) => {
      await must("cp", "--archive", held, dir);
      await must("btrfs", "subvolume", "delete", held);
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
  const replica = await database.nextReplica();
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
  assert.notEqual(await database.nextReplica(), replica);
  assert.deepEqual(await database.task(), task);
  await ledger.verify();
  await ledger.amcheck();
  await checkedTransactions(machines.lab.lab, machines.lab.address(replica));
});
