// The pairs of -add and -rm flags that change a list in the cluster's settings.

import { invalid } from "../../../proto/base/errors.ts";
import { collect, validatedBy } from "../options.ts";

interface ListChange {
  readonly noun: string;
  readonly add: readonly string[] | undefined;
  readonly remove: readonly string[] | undefined;
  readonly keyOf: (text: string) => string;
}

export function changedList(
  before: readonly string[],
  { add = [], keyOf, noun, remove = [] }: ListChange,
): readonly string[] {
  const items = new Map(before.map((text) => [keyOf(text), text]));
  for (const text of remove)
    if (!items.delete(keyOf(text)))
      throw invalid(`there is no ${noun} ${text}: \`tsswarm info\` lists the current ones`);
  for (const text of add) items.set(keyOf(text), text);
  return [...items.values()];
}

export function each(check: (text: string) => unknown): typeof collect {
  return (value, previous) => collect(validatedBy(check)(value), previous);
}

export function constraintKey(text: string): string {
  return text.trim().replace(/\s*([=!]=)\s*/, "$1");
}
