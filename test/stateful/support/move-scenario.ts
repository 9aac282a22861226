// Interrupts a move in every phase with every failure, under steady inserts.

import assert from "node:assert/strict";
import { seededRandom } from "../../../proto/base/random.ts";
import type { DatabaseLab } from "./database-lab.ts";
import { FAILURES, PHASES, WORKERS, interruptedMove } from "./interrupted-move.ts";
import { step } from "./scenario.ts";
import { addSmallDisk } from "./small-disk.ts";

/** Selects cases by their name, such as "finishing target-kill". */
const WANTED = new RegExp(process.env["TSSWARM_TEST_MOVES"] ?? "");

export async function runMoves(database: DatabaseLab): Promise<void> {
  const { ledger, machines } = database;
  for (const node of WORKERS) await addSmallDisk(machines, node);
  // Between workers, so that the managers stay available while the two daemons are suspended.
  for (const node of machines.managers) await machines.run(["node", "update", "--availability", "pause", node]);
  try {
    await step(database, "first deploy", async () => {
      await database.deploy(await database.importImage());
      ledger.start();
    });
    for (const [phaseName, phase] of Object.entries(PHASES))
      for (const [failureName, failure] of Object.entries(FAILURES)) {
        const title = `${phaseName} ${failureName}`;
        if (!WANTED.test(title)) continue;
        await step(database, title, async () => {
          const situation = { database, task: await database.task(), random: seededRandom(0) };
          console.log(`${title}: ${await interruptedMove(situation, phase, failure)}`);
        });
      }
    await step(database, "drain", async () => {
      const { node } = await database.task();
      await machines.run(["node", "drain", "--move-volumes", "--wait", node]);
      assert.notEqual((await database.task()).node, node);
    });
    await step(database, "pg_amcheck", () => ledger.amcheck());
  } finally {
    await ledger.stop();
  }
}
