// A deployer's stacks are granted by name, or by a pattern such as "pr-*" that matches every name with its prefix.

/** Returns undefined for a plain name. */
export function patternPrefix(granted: string): string | undefined {
  return granted.endsWith("*") ? granted.slice(0, -1) : undefined;
}

/** A pattern also matches itself and narrower patterns. */
export function matchesStack(granted: readonly string[], stack: string): boolean {
  return granted.some((each) => each === stack || (each.endsWith("*") && stack.startsWith(each.slice(0, -1))));
}
