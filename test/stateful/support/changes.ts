// Operator actions on the service and its nodes in a healthy cluster.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../cluster/support/timeouts.ts";
import { isAlive } from "../../cluster/support/processes.ts";
import { type DatabaseLab, SERVICE, STACK, VOLUME } from "./database-lab.ts";
import { type Situation, assertUndisturbed, pick } from "./operation.ts";

const REMOVALS = [
  ["stack", "rm", STACK],
  ["stack", "rm", "--detach", STACK],
  ["service", "rm", SERVICE],
];
const BALLAST = "ballast";
/** Time for the leader to begin a move that it should not make. */
const MOVE_MS = 2_000;

export async function update({ database, task }: Situation): Promise<void> {
  await database.deploy(await database.importImage());
  await database.successor(task);
}

/** The new server exits at once because of an unknown setting, and the deploy rolls back. */
export async function failedUpdate({ database }: Situation): Promise<void> {
  const command = await database.deployCommand(await database.image(), ["-c", "no_such_setting=1"]);
  const { code, stdout, stderr } = await database.machines.attempt(command);
  assert.equal(code, 1, stdout + stderr);
  assert.match(stderr, /was rolled back/);
}

/** Rolls an update back after a prune, which must keep the previous image. */
export async function rollback(situation: Situation): Promise<void> {
  const { database } = situation;
  const previous = await database.image();
  await update(situation);
  await pruneAllNodes(database);
  await database.machines.run(["service", "rollback", "--quiet", SERVICE]);
  assert.equal(await database.image(), previous);
}

/** A task on a shared volume moves. One on a local volume stays, and the drain says why. */
export async function drain(situation: Situation): Promise<void> {
  const { database, task } = situation;
  const { code, stdout, stderr } = await database.machines.attempt(["node", "drain", "--wait", task.node]);
  if (database.kind === "shared") {
    assert.equal(code, 0, stdout + stderr);
    await database.task(({ node }) => node !== task.node);
  } else {
    assert.equal(code, 1, `the drain of the volume's node did not fail: ${stdout}${stderr}`);
    assert.match(stdout + stderr, /pg_data/);
    await sleep(MOVE_MS);
  }
  await database.machines.run(["node", "update", "--availability", "active", task.node]);
  if (database.kind === "local") await assertUndisturbed(situation);
}

/** A shared volume has nothing to move. */
export async function move(situation: Situation): Promise<void> {
  const { database, task, random } = situation;
  const target = pick(
    random,
    database.machines.names.filter((node) => node !== task.node),
  );
  const { code, stdout, stderr } = await database.machines.attempt(["volume", "move", VOLUME, target]);
  assert.equal(code, database.kind === "shared" ? 1 : 0, stdout + stderr);
  if (database.kind === "shared") await assertUndisturbed(situation);
  else assert.equal((await database.task()).node, target);
}

/** Another service fills the database's node first, so that moving the database would improve the balance. */
export async function rebalance(situation: Situation): Promise<void> {
  const { database, task } = situation;
  const { lab } = database.machines;
  const placement = ["--replicas", "2", "--constraint", `node.hostname==${task.node}`];
  const program = ["--stop-signal", "SIGKILL", "--entrypoint", "sleep", await database.image(), "1000"];
  await database.machines.run(["service", "create", "--detach", "--name", BALLAST, ...placement, ...program]);
  await lab.untilRunning(BALLAST, 2);
  await database.machines.run(["service", "rebalance"]);
  await sleep(MOVE_MS);
  await assertUndisturbed(situation);
  await database.machines.run(["service", "rm", BALLAST]);
}

export async function prune(situation: Situation): Promise<void> {
  await pruneAllNodes(situation.database);
  await assertUndisturbed(situation);
}

/** Prunes while no container uses the volume or the image. */
export async function scaleToZero({ database, task }: Situation): Promise<void> {
  await database.machines.run(["service", "scale", "--detach", `${SERVICE}=0`]);
  await database.machines.lab.until((view) => (view.running().has(SERVICE) ? undefined : true));
  await eventually(() => (isAlive(task.pid) ? undefined : true));
  await pruneAllNodes(database);
  await database.machines.run(["service", "scale", "--detach", `${SERVICE}=1`]);
  await database.successor(task);
}

/** After the last two ways to remove it, the deploy begins while the old server may still be shutting down. */
export async function redeploy({ database, task, random }: Situation): Promise<void> {
  const { machines } = database;
  const deploy = await database.deployCommand(await database.importImage());
  await machines.run(pick(random, REMOVALS));
  const { code, stdout, stderr } = await machines.attempt(deploy);
  if (code !== 0) {
    // A stack has one deploy or removal at a time.
    assert.match(stdout + stderr, /stack pg is being removed/);
    await machines.run(["stack", "wait", STACK]);
    await machines.run(deploy);
  }
  await database.successor(task);
}

async function pruneAllNodes({ machines }: DatabaseLab): Promise<void> {
  await Promise.all(
    machines.names.map(async (node) => {
      await machines.run(["volume", "prune", "--all", "--force"], node);
      await machines.run(["image", "prune", "--all", "--force"], node);
      await machines.run(["system", "prune", "--all", "--volumes", "--force"], node);
    }),
  );
}
