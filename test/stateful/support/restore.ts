// Backup and restore: the cluster's state goes back to a backup that is older than the database's task.

import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { isAlive } from "../../cluster/support/processes.ts";
import { SERVICE } from "./database-lab.ts";
import { type Situation, pick } from "./operation.ts";
import { passphraseFlag } from "../../cluster/support/passphrase.ts";

/** Time for the restored manager to stop a task that it should leave running. */
const STOP_MS = 2_000;

export async function backupAndRestore(situation: Situation): Promise<void> {
  const { database, random } = situation;
  const { machines } = database;
  const backup = database.path("cluster.backup");
  await machines.run(["system", "backup", "--output", backup, passphraseFlag(machines.lab)]);
  await machines.run(["service", "update", "--detach", "--env-add", `AFTER_BACKUP=${random.int(0, 1e9)}`, SERVICE]);
  const task = await database.successor(situation.task);

  // All state is lost with the only manager. Leaving stops a node's tasks, so that is not the database's node.
  const candidates = machines.managers.filter((node) => node !== task.node);
  const manager = pick(random, candidates);
  machines.lab.entryNode = manager;
  for (const node of machines.managers) if (node !== manager) await machines.run(["node", "demote", node]);
  await machines.untilHealthy(1);
  const former = await machines.lab.until((view) => view.node(manager));
  await machines.run(["swarm", "leave", "--force"]);
  await machines.run(["system", "restore", backup, passphraseFlag(machines.lab)]);
  await rm(backup);

  await machines.untilHealthy(1);
  await sleep(STOP_MS);
  assert.ok(isAlive(task.pid), "the restore stopped the task that was started after the backup");
  await database.ledger.untilWritable();
  await machines.run(["system", "restore", "--apply"]);
  await database.task(({ pid }) => pid !== situation.task.pid && isAlive(pid));

  await machines.run(["node", "rm", "--force", former.id]);
  const workers = machines.names.filter((node) => node !== manager);
  const staysWorker = pick(random, workers);
  await machines.run(["node", "promote", ...workers.filter((node) => node !== staysWorker)]);
}
