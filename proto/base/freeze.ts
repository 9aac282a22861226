// Deep-freezes values that enter the store, so that every change has to create a new object.

/** Freezes `value` recursively and returns it. Typed arrays cannot be frozen and are skipped. */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value) || Object.isFrozen(value)) return value;
  Object.freeze(value);
  // for...in avoids allocating a list of values. It is safe because only plain objects and arrays get here.
  for (const key in value) deepFreeze(value[key]);
  return value;
}
