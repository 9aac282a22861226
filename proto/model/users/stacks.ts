// A user's stacks are granted by name, or by a pattern such as "pr-*" that matches every name with its prefix.

import type { Feature } from "../feature-finder.ts";

/** An older manager would show such a viewer every stack. */
export const LIMITED_VIEWERS: Feature = {
  level: 5,
  what: "limiting a viewer to stacks",
  fields: [],
  otherwise: "refuse",
};

/** Returns undefined for a plain name. */
export function patternPrefix(granted: string): string | undefined {
  return granted.endsWith("*") ? granted.slice(0, -1) : undefined;
}

/** A pattern also matches itself and narrower patterns. */
export function matchesStack(granted: readonly string[], stack: string): boolean {
  return granted.some((each) => each === stack || (each.endsWith("*") && stack.startsWith(each.slice(0, -1))));
}
