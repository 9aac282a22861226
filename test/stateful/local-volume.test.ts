// PostgreSQL on a named local volume: the data is on one node, and every task must run there.

import { test } from "node:test";
import { DatabaseLab } from "./support/database-lab.ts";
import { runScenario } from "./support/scenario.ts";

const database = await DatabaseLab.open("local");

test("PostgreSQL on a local volume keeps every acknowledged row", () => runScenario(database));
