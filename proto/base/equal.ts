// Deep equality of plain values, ignoring the order of object keys.

type Fields = Readonly<Record<string, unknown>>;

/** Supports the values in generated messages: primitives, arrays, plain objects and bytes. */
export function equalValues(a: unknown, b: unknown): boolean {
  // Protobuf stores -0 as 0, so they must be equal. NaN must equal itself.
  if (a === b || Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const left = definedKeys(a as Fields);
  const right = definedKeys(b as Fields);
  return left.length === right.length && left.every((key) => equalValues((a as Fields)[key], (b as Fields)[key]));
}

/** An undefined field counts as absent. */
function definedKeys(value: Fields): readonly string[] {
  return Object.keys(value).filter((key) => value[key] !== undefined);
}
