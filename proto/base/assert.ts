// Assertions. A failed assertion is a bug: it is never caught, so the process exits and is restarted.

export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** `message` states what was expected. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Asserts that the value is neither null nor undefined. */
export function defined<T>(value: T | null | undefined, what: string): T {
  if (value === null || value === undefined) throw new AssertionError(`${what} is missing`);
  return value;
}

/** Exhaustiveness check for a switch over a union. */
export function never(value: never): never {
  throw new AssertionError(`unexpected value ${JSON.stringify(value)}`);
}
