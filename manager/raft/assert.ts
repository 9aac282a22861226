// Assertions for invariants that hold regardless of input. A violation is a bug in this package or its driver, never
// the result of a peer's message. The process should exit and recover from its log.

export class RaftInvariantError extends Error {
  override readonly name = "RaftInvariantError";
}

export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new RaftInvariantError(message);
}

/** Marks code that the type checker has proven unreachable. */
export function never(value: never): never {
  throw new RaftInvariantError(`unreachable value ${String(value)}`);
}
