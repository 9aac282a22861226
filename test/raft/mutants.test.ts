// Checks that the mutant list still applies to the source. `npm run mutants` checks that each mutant is caught.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { editedFiles } from "../mutants/apply.ts";
import { MUTANTS } from "../mutants/mutants.ts";

test("every listed mutant applies to the core and changes it", () => {
  const raftFolder = join(import.meta.dirname, "../../manager/raft");
  for (const mutant of MUTANTS) assert.ok(editedFiles(mutant, raftFolder).size > 0);
  assert.equal(new Set(MUTANTS.map(({ it }) => it)).size, MUTANTS.length);
});
