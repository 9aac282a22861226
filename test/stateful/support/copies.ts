// Takes copies of the database while pgbench runs, and starts a server on each to check it.

import assert from "node:assert/strict";
import { chmod, mkdir, rm } from "node:fs/promises";
import { runProgram } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import type { DatabaseLab } from "./database-lab.ts";
import { amcheck, checkedTransactions, clientCommand, initializePgbench, startPgbench } from "./pgbench.ts";
import { DATA_DIR } from "./postgres-image.ts";
import { numberInEnv } from "../../support/whole-number.ts";

const COPIES = numberInEnv("TSSWARM_TEST_COPIES", 1) ?? 20;
const SCALE = 2;

/** Takes a copy that is newer than the call, and returns a function that writes it to a new directory. */
export type TakeCopy = () => Promise<(dir: string) => Promise<void>>;

/** Deploys the database with pgbench's tables, and returns the image. */
export async function deployPgbench(database: DatabaseLab): Promise<string> {
  const { lab } = database.machines;
  const image = await database.importImage();
  // Frequent checkpoints change the tables' files during a copy, not only the log.
  await database.machines.run(await database.deployCommand(image, ["-c", "max_wal_size=32MB"]));
  await initializePgbench(lab.lab, lab.address("m1"), SCALE);
  return image;
}

export async function checkCopies(database: DatabaseLab, image: string, take: TakeCopy): Promise<void> {
  const { lab } = database.machines;
  const stop = startPgbench(lab.lab, lab.address("m1"));
  let errors: string | undefined;
  try {
    for (let number = 1, previous = 0; number <= COPIES; number += 1) {
      const committed = await checkedTransactions(lab.lab, lab.address("m1"));
      const write = await take();
      await write(database.path("copy"));
      const found = await recoveredTransactions(database, image);
      assert.ok(found >= committed, `copy ${number} has ${found} of the ${committed} transactions before it`);
      assert.ok(found > previous, "pgbench has stalled");
      console.log(`copy ${number} of ${COPIES}: ${found} transactions`);
      previous = found;
    }
  } finally {
    errors = await stop();
  }
  assert.equal(errors, undefined, "a client of the database failed");
}

async function recoveredTransactions(database: DatabaseLab, image: string): Promise<number> {
  const { machines } = database;
  const { lab } = machines.lab;
  const [dir, sockets] = [database.path("copy"), database.path("sockets")];
  await mkdir(sockets, { recursive: true });
  await chmod(sockets, 0o777);
  const mounts = ["--volume", `${dir}:${DATA_DIR}`, "--volume", `${sockets}:/var/run/postgresql`];
  await machines.run(["run", "--detach", "--name", "check", "--network", "none", ...mounts, image]);
  let logs = "";
  await eventually(
    async () => {
      if ((await runProgram([...clientCommand(lab, sockets, "psql"), "-XAtc", "SELECT 1"])).code === 0) return true;
      logs = (await machines.attempt(["logs", "check"])).stderr;
      return undefined;
    },
    () => `the copy recovers:\n${logs}`,
  );
  assert.match((await machines.attempt(["logs", "check"])).stderr, /automatic recovery in progress/);
  await amcheck(lab, sockets);
  const transactions = await checkedTransactions(lab, sockets);
  await machines.run(["rm", "--force", "check"]);
  await rm(dir, { recursive: true });
  return transactions;
}
