// PostgreSQL on a volume with a size, which btrfs moves.

import { test } from "node:test";
import { DatabaseLab } from "./support/database-lab.ts";
import { runMoves } from "./support/move-scenario.ts";

const database = await DatabaseLab.open("sized", { workers: 2 });

test("interrupted moves of a sized volume keep every acknowledged row", () => runMoves(database));
