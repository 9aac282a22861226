// Deliberate bugs in the leader's operations, which the simulator's mixed workload must catch.

import type { Edit, Mutant } from "./mutants.ts";

/** `file` is relative to manager/. */
function mutant(it: string, { seed, ...edit }: Edit & { readonly seed: number }): Mutant {
  return { it, seed, edits: [edit] };
}

export const MIXED_MUTANTS: readonly Mutant[] = [
  mutant("copies the volumes of a move into one staged copy", {
    seed: 1,
    file: "volumes/moves/copy-jobs.ts",
    find: "return index === 0 ? id :",
    replace: "return index >= 0 ? id :",
  }),
];
