// Expands variables within a size budget, because a short Dockerfile can make its values grow exponentially.

import { invalid } from "../../../proto/base/errors.ts";
import { expandHeredoc, expandWord, expandWords } from "../dockerfile/expand.ts";
import type { Scope } from "../dockerfile/types.ts";

const CHARACTERS_MAX = 64 * 1024 * 1024;
/** Enough for a Dockerfile in which every allowed instruction sets a short variable. */
const PROCESSED_MAX = 64 * CHARACTERS_MAX;
/** The cost of one list or map entry, in addition to its text. */
export const ENTRY_COST = 32;

/** The expansion budget of one build. */
export class Budget {
  /** All characters processed so far, whether or not the plan retains them. */
  processed = 0;
  #retained = 0;

  /** For text that the plan retains, which costs memory. */
  spend(characters: number): void {
    this.#retained += characters;
    this.process(characters);
  }

  /** For temporary copies, which only cost time. */
  process(characters: number): void {
    this.processed += characters;
    if (this.#retained > CHARACTERS_MAX || this.processed > PROCESSED_MAX)
      throw invalid(
        "the Dockerfile is too large after expanding its variables, labels and ports: use fewer, or move long values into files",
      );
  }
}

export interface Expander {
  readonly one: (text: string) => string;
  readonly several: (text: string) => readonly string[];
  readonly heredoc: (text: string) => string;
  readonly budget: Budget;
}

export function createExpander(given: Scope, budget: Budget): Expander {
  const scope: Scope = { ...given, spend: (comparisons) => budget.spend(comparisons * ENTRY_COST) };
  const paid = (text: string): string => {
    budget.spend(text.length + ENTRY_COST);
    return text;
  };
  return {
    one: (text) => paid(expandWord(text, scope)),
    several: (text) => expandWords(text, scope).map(paid),
    heredoc: (text) => paid(expandHeredoc(text, scope)),
    budget,
  };
}
