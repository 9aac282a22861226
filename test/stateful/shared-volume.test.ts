// PostgreSQL on a volume that all nodes share: the task may move, but two servers must never run on the data at once. A
// bind-mounted directory stands in for the file server.

import { test } from "node:test";
import { DatabaseLab } from "./support/database-lab.ts";
import { runScenario } from "./support/scenario.ts";

const database = await DatabaseLab.open("shared");

test("PostgreSQL on a shared volume keeps every acknowledged row", () => runScenario(database));
