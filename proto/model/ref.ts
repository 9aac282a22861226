// The order in which a ref selects objects of any kind: a full ID beats a name, which beats an ID prefix.

/** Returns the matches of the first kind that has any. The caller decides what none or several mean. */
export function matchRef<T extends { readonly id: string }>(
  ref: string,
  objects: readonly T[],
  { nameIs }: { readonly nameIs: (object: T) => boolean },
): readonly T[] {
  if (ref === "") return [];
  for (const matches of [({ id }: T) => id === ref, nameIs]) {
    const found = objects.filter(matches);
    if (found.length > 0) return found;
  }
  return objects.filter(({ id }) => id.startsWith(ref));
}
