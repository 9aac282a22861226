// Failures of the database's process, its daemon, the leader and the power.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isAlive } from "../../cluster/support/processes.ts";
import { SERVICE } from "./database-lab.ts";
import { REPLACEMENT_MS, type Situation, assertUndisturbed } from "./operation.ts";

export async function crash({ database, task }: Situation): Promise<void> {
  assert.ok(task.pid > 1);
  process.kill(task.pid, "SIGKILL");
  await database.successor(task);
}

export async function daemonKill(situation: Situation): Promise<void> {
  const { database, task } = situation;
  await database.machines.killDaemon(task.node);
  await database.machines.start(task.node);
  await database.machines.untilHealthy();
  await assertUndisturbed(situation);
}

/** The node counts as down while its server still writes, so no second server may start. */
export async function longDaemonKill(situation: Situation): Promise<void> {
  const { database, task } = situation;
  await database.machines.killDaemon(task.node);
  await database.machines.untilDown(task.node);
  await sleep(REPLACEMENT_MS);
  await database.machines.start(task.node);
  await database.machines.untilHealthy();
  await assertUndisturbed(situation);
}

/** The leader is lost in the middle of an update, which the next leader finishes. */
export async function leaderLoss({ database, task, random }: Situation): Promise<void> {
  const { machines } = database;
  const leader = await machines.leader();
  await machines.run(["service", "update", "--detach", "--force", SERVICE]);
  await sleep(random.int(0, 1_000));
  await machines.killDaemon(leader);
  await machines.leader(leader);
  await machines.start(leader);
  await database.successor(task);
}

/** The task waits for its node, which has its volume or may still write to the shared one. */
export async function nodePowerCut({ database, task }: Situation): Promise<void> {
  const { machines } = database;
  await machines.powerOff([task.node]);
  assert.ok(!isAlive(task.pid), "the server survived the power cut");
  await machines.untilDown(task.node);
  await sleep(REPLACEMENT_MS);
  await machines.start(task.node);
  await database.task(({ pid }) => pid !== task.pid);
}

/** The machines come back in any order, up to five seconds apart. */
export async function clusterPowerCut({ database, task, random }: Situation): Promise<void> {
  const { machines } = database;
  await machines.powerOff(machines.names);
  assert.ok(!isAlive(task.pid), "the server survived the power cut");
  await Promise.all(
    machines.names.map(async (node) => {
      await sleep(random.int(0, 5_000));
      await machines.start(node);
    }),
  );
  await database.task(({ pid }) => pid !== task.pid);
}
