// A rewording that can be undone: each word of a message starts with a circled letter. Lengths stay the same, so
// tables keep their layout.

const OFFSETS = { upper: 0x24b6 - 0x41, lower: 0x24d0 - 0x61 };
/** Flags, paths, names with punctuation and escape sequences are not words. */
const WORD = /(?<=^.|[ (])[A-Za-z](?=[a-z]+(?:[:;,.)]? |[:;,.)]?["'`]$))/g;

/** Takes a string literal or a part of a template, with its delimiters. */
export function reworded(literal: string): string {
  return literal.replace(WORD, (letter) =>
    String.fromCharCode(letter.charCodeAt(0) + OFFSETS[letter < "a" ? "upper" : "lower"]),
  );
}

/** Undoes the rewording in a string, or in a copy of the data that contains it. Other values keep their identity. */
export function restored(value: unknown, seen: Map<object, unknown> = new Map()): unknown {
  if (typeof value === "string") return value.replace(/[Ⓐ-ⓩ]/g, (letter) => letter.normalize("NFKC"));
  if (typeof value !== "object" || value === null) return value;
  if (!seen.has(value)) seen.set(value, restoredObject(value, seen.set(value, value)));
  return seen.get(value);
}

function restoredObject(value: object, seen: Map<object, unknown>): object {
  if (Array.isArray(value) || value instanceof Set || value instanceof Map) {
    const before: unknown[] = [...value];
    const after = before.map((each) => restored(each, seen));
    if (after.every((each, at) => Object.is(each, before[at]))) return value;
    return Array.isArray(value) ? after : (Reflect.construct(value.constructor, [after]) as object);
  }
  const prototype = Reflect.getPrototypeOf(value);
  if (prototype !== Object.prototype && !(value instanceof Error)) return value;
  const properties = Object.getOwnPropertyDescriptors(value);
  const changed = Object.values(properties).filter((each) => !Object.is(each.value, restored(each.value, seen)));
  for (const each of changed) each.value = restored(each.value, seen);
  return changed.length === 0 ? value : (Object.create(prototype, properties) as object);
}
