// PostgreSQL on a plain volume, which rsync moves.

import { test } from "node:test";
import { DatabaseLab } from "./support/database-lab.ts";
import { runMoves } from "./support/move-scenario.ts";

const database = await DatabaseLab.open("local", { workers: 2 });

test("interrupted moves of a local volume keep every acknowledged row", () => runMoves(database));
