// Runs a seeded sequence of operations under steady inserts, and checks the invariants after each one and at the end.
// The seed decides the operations and their choices, not their timing.

import assert from "node:assert/strict";
import { errorText } from "../../../proto/base/errors.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { numberInEnv } from "../../support/whole-number.ts";
import { drain, failedUpdate, move, prune, rebalance, redeploy, rollback, scaleToZero, update } from "./changes.ts";
import { type DatabaseLab, SERVICE } from "./database-lab.ts";
import { clusterPowerCut, crash, daemonKill, leaderLoss, longDaemonKill, nodePowerCut } from "./failures.ts";
import { type Operation, pick } from "./operation.ts";
import { backupAndRestore } from "./restore.ts";

const OPERATIONS: Readonly<Record<string, Operation>> = {
  update,
  "failed-update": failedUpdate,
  rollback,
  crash,
  drain,
  move,
  rebalance,
  prune,
  "scale-to-zero": scaleToZero,
  redeploy,
  "daemon-kill": daemonKill,
  "long-daemon-kill": longDaemonKill,
  "leader-loss": leaderLoss,
  "node-power-cut": nodePowerCut,
  "cluster-power-cut": clusterPowerCut,
  restore: backupAndRestore,
};

/** The default begins with a drain, at which release 0.2.0 loses rows on both kinds of volume. */
const SEED = numberInEnv("TSSWARM_TEST_SEED") ?? 12;
const COUNT = numberInEnv("TSSWARM_TEST_OPERATIONS", 1) ?? 50;
const KINDS = process.env["TSSWARM_TEST_KINDS"]?.split(",") ?? Object.keys(OPERATIONS);
for (const kind of KINDS)
  assert.ok(kind in OPERATIONS, `TSSWARM_TEST_KINDS takes ${Object.keys(OPERATIONS).join(",")}, not "${kind}"`);

export async function runScenario(database: DatabaseLab): Promise<void> {
  const { ledger } = database;
  const random = seededRandom(SEED);
  try {
    await step(database, "first deploy", async () => {
      await database.deploy(await database.importImage());
      ledger.start();
    });
    let round: readonly string[] = [];
    for (let number = 1; number <= COUNT; number += 1) {
      // Each round has every kind once.
      if (round.length === 0) round = KINDS;
      const kind = pick(random, round);
      round = round.filter((other) => other !== kind);
      const choices = seededRandom(random.int(0, 2 ** 32));
      await step(database, `operation ${number} of ${COUNT} (${kind})`, async () =>
        OPERATIONS[kind]?.({ database, task: await database.task(), random: choices }),
      );
    }
    await step(database, "pg_amcheck", () => ledger.amcheck());
  } finally {
    await ledger.stop();
  }
}

/** Runs the action, and then checks the cluster and the rows. */
export async function step(database: DatabaseLab, title: string, action: () => Promise<void>): Promise<void> {
  const { ledger, machines } = database;
  const startMs = performance.now();
  const failures: string[] = [];
  const note = (error: unknown): void => void failures.unshift(errorText(error));
  await action().catch(note);
  // The rows are checked after a failed action too: a loss matters more than the way in which the action failed.
  await recover(database)
    .then(() => ledger.verify())
    .catch(note);
  if (failures.length > 0) {
    const tasks = await machines.attempt(["service", "ps", "--no-trunc", SERVICE]);
    const logs = await machines.attempt(["service", "logs", "--tail", "10", SERVICE]);
    const output = [tasks, logs].map(({ stdout, stderr }) => stdout + stderr);
    assert.fail([`seed ${SEED}, ${database.kind} volume, ${title}: ${failures.join("\n")}`, ...output].join("\n\n"));
  }
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  console.log(`seed ${SEED}, ${title}: ${seconds} s, on ${(await database.task()).node}, ${ledger.count} rows`);
}

async function recover(database: DatabaseLab): Promise<void> {
  await database.machines.untilHealthy();
  await database.task();
  await database.ledger.untilWritable();
}
