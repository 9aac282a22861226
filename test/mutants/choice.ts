// Mutant selection and timeout detection, shared by both mutation runners.

import type { Mutant } from "./mutants.ts";

/**
 * Selects the mutants whose description contains every word. Throws if none does, since an empty run proves nothing.
 */
export function chooseMutants(mutants: readonly Mutant[], words: readonly string[]): readonly Mutant[] {
  const chosen = mutants.filter(({ it }) => words.every((word) => it.includes(word)));
  if (chosen.length === 0) throw new RangeError(`no mutant's sentence holds ${words.join(" and ")}`);
  return chosen;
}

/** Whether spawnSync killed the process on timeout. Any other signal says nothing about the mutant. */
export function isTimeout(error: Error | undefined): boolean {
  return error !== undefined && "code" in error && error.code === "ETIMEDOUT";
}
