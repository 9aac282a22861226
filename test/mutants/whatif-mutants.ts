// Deliberate bugs in predictions, which the simulator must catch by causing the predicted failure.

import type { Edit, Mutant } from "./mutants.ts";

const EDITS: Readonly<Record<string, Edit>> = {
  "takes half of the managers for a quorum": {
    file: "lifecycle/nodes/quorum.ts",
    find: "spareVotes(after) >= 0",
    replace: "left >= voters.length / 2",
  },
  "does not wait for delayed replacements": {
    file: "features/simulation/dry-run-outage.ts",
    find: "deadline > now",
    replace: "false",
  },
  "counts replicas that fail with their home": {
    file: "features/whatif/volumes.ts",
    find: "whyLost(view, copy) === undefined",
    replace: "true",
  },
};

export const WHATIF_MUTANTS: readonly Mutant[] = Object.entries(EDITS).map(([it, edit]) => ({ it, edits: [edit] }));
