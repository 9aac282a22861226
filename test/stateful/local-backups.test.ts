// Backups of PostgreSQL on a plain volume, for which the server is paused.

import { test } from "node:test";
import { backups } from "./support/backups.ts";
import { checkCopies, deployPgbench } from "./support/copies.ts";
import { DatabaseLab } from "./support/database-lab.ts";

const database = await DatabaseLab.open("local");

test("every backup of a plain volume under pgbench recovers", async () => {
  await checkCopies(database, await deployPgbench(database), await backups(database));
});
