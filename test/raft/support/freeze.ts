// Deep-freezes a value, so that a test fails if the core or its caller mutates a value after passing it on.

/** Returns the same value. Typed arrays cannot be frozen and are skipped. */
export function freezeDeep<T>(value: T): T {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value) || Object.isFrozen(value)) return value;
  Object.freeze(value);
  for (const inner of Object.values(value)) freezeDeep(inner);
  return value;
}
