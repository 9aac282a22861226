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

export interface Profile {
  readonly operations: Readonly<Record<string, Operation>>;
  /** The default number of operations. */
  readonly count: number;
  readonly deploy: (database: DatabaseLab) => Promise<void>;
  /** Further checks after each operation. */
  readonly check?: () => Promise<void>;
}

const DATABASE_ALONE: Profile = {
  operations: OPERATIONS,
  count: 50,
  deploy: async (database) => database.deploy(await database.importImage()),
};

export async function runScenario(database: DatabaseLab, profile: Profile = DATABASE_ALONE): Promise<void> {
  const { operations } = profile;
  const count = numberInEnv("TSSWARM_TEST_OPERATIONS", 1) ?? profile.count;
  const kinds = process.env["TSSWARM_TEST_KINDS"]?.split(",") ?? Object.keys(operations);
  for (const kind of kinds)
    assert.ok(kind in operations, `TSSWARM_TEST_KINDS takes ${Object.keys(operations).join(",")}, not "${kind}"`);
  const { ledger } = database;
  const random = seededRandom(SEED);
  try {
    await step(database, "first deploy", async () => {
      await profile.deploy(database);
      ledger.start();
    });
    let round: readonly string[] = [];
    for (let number = 1; number <= count; number += 1) {
      // Each round has every kind once.
      if (round.length === 0) round = kinds;
      const kind = pick(random, round);
      round = round.filter((other) => other !== kind);
      const choices = seededRandom(random.int(0, 2 ** 32));
      await step(database, `operation ${number} of ${count} (${kind})`, async () => {
        await operations[kind]?.({ database, task: await database.task(), random: choices });
        await profile.check?.();
      });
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
  const note = (error: unknown): void => {
    failures.unshift(errorText(error));
    // The checks that follow can take minutes to time out.
    console.log(`${title} failed: ${errorText(error)}`);
  };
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
