// Deep equality of plain values, ignoring the order of object keys.

/** Supports the values in generated messages: primitives, arrays, plain objects and bytes. */
export function equalValues(a: unknown, b: unknown): boolean {
  // Protobuf stores -0 as 0, so they must be equal. NaN must equal itself.
  if (a === b || Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const left = definedEntries(a);
  const right = definedEntries(b);
  return left.length === right.length && left.every(([key, value]) => equalValues(value, Reflect.get(b, key)));
}

/** An undefined field counts as absent. */
function definedEntries(value: object): [string, unknown][] {
  return Object.entries(value).filter(([, inner]) => inner !== undefined);
}
