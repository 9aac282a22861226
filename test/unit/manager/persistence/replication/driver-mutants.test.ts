// Checks that the driver's mutant list still applies to the source. `npm run mutants:driver` checks that each mutant is
// caught.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { editedFiles } from "../../../../mutants/apply.ts";
import { CONTROL_MUTANTS } from "../../../../mutants/control-mutants.ts";
import { DRIVER_MUTANTS } from "../../../../mutants/driver-mutants.ts";
import { EVERYDAY_MUTANTS } from "../../../../mutants/everyday-mutants.ts";
import { FAILOVER_MUTANTS } from "../../../../mutants/failover-mutants.ts";
import { MIXED_MUTANTS } from "../../../../mutants/mixed-mutants.ts";
import { WHATIF_MUTANTS } from "../../../../mutants/whatif-mutants.ts";

test("every listed mutant of the manager applies to the code and changes it", () => {
  const folder = join(import.meta.dirname, "../../../../../manager");
  for (const mutant of [
    ...DRIVER_MUTANTS,
    ...MIXED_MUTANTS,
    ...CONTROL_MUTANTS,
    ...WHATIF_MUTANTS,
    ...FAILOVER_MUTANTS,
    ...EVERYDAY_MUTANTS,
  ])
    assert.ok(editedFiles(mutant, folder).size > 0);
  assert.equal(new Set(DRIVER_MUTANTS.map(({ it }) => it)).size, DRIVER_MUTANTS.length);
});
