// Fills variables in, and counts what comes of it: a short Dockerfile can multiply its values without end.

import { invalid } from "../../../proto/base/errors.ts";
import { expandHeredoc, expandWord, expandWords } from "../dockerfile/expand.ts";
import type { Scope } from "../dockerfile/types.ts";

const CHARACTERS_MAX = 64 * 1024 * 1024;
/** What a further entry of a list or a table costs beside its text. */
export const ENTRY_COST = 32;

/** Of one build. */
export class Budget {
  spent = 0;

  spend(characters: number): void {
    this.spent += characters;
    if (this.spent > CHARACTERS_MAX)
      throw invalid(
        "the Dockerfile is too large with its variables, labels and ports filled in; keep long values in files",
      );
  }
}

export interface Words {
  readonly one: (text: string) => string;
  readonly several: (text: string) => readonly string[];
  readonly heredoc: (text: string) => string;
  readonly budget: Budget;
}

export function wordsOf(given: Scope, budget: Budget): Words {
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
