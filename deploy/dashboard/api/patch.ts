// Differences between JSON values, so that a view sends only what changed. Applying a patch keeps the identity of
// unchanged parts, which lets components skip them.

/** `[value]` replaces, `[]` removes, and an object patches members. For an array, the key "length" resizes it. */
export type Patch = readonly [unknown] | readonly [] | { readonly [key: string]: Patch };

type Members = Readonly<Record<string, unknown>>;

const isContainer = (value: unknown): value is Members => typeof value === "object" && value !== null;
const memberOf = (value: Members, key: string): unknown => (Object.hasOwn(value, key) ? value[key] : undefined);

/** Returns undefined if the values are equal. */
export function diff(before: unknown, after: unknown): Patch | undefined {
  if (Object.is(before, after)) return undefined;
  if (after === undefined) return [];
  if (!isContainer(before) || !isContainer(after) || Array.isArray(before) !== Array.isArray(after)) return [after];
  const keys = Array.isArray(after)
    ? [...Object.keys(after), "length"]
    : [...Object.keys(after), ...Object.keys(before).filter((key) => !Object.hasOwn(after, key))];
  const entries: [string, Patch][] = [];
  for (const key of keys) {
    const patch = diff(memberOf(before, key), memberOf(after, key));
    if (patch !== undefined) entries.push([key, patch]);
  }
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

export function applyPatch(before: unknown, patch: Patch): unknown {
  if (Array.isArray(patch)) return patch[0] as unknown;
  const old = before as Members;
  const changed = Object.entries(patch as Readonly<Record<string, Patch>>).map(
    ([key, inner]) => [key, applyPatch(memberOf(old, key), inner)] as const,
  );
  if (Array.isArray(old)) return Object.assign(old.slice(), Object.fromEntries(changed));
  // Keys can be users' text, such as "__proto__", so they are never assigned.
  return Object.fromEntries(
    [...new Map([...Object.entries(old), ...changed])].filter(([, each]) => each !== undefined),
  );
}
