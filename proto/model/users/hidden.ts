// The placeholder for values that a user's role may not see.

export const HIDDEN = "<hidden>";

/** For a text that has no reason beside it. Viewers see the summary, however it is worded, and never the cause. */
export function withCause(summary: string, cause: string): string {
  return `${summary}: ${cause}`;
}

/** What viewers see of a fixed text, or of one from `withCause`. Nodes of every release use this separator. */
export function withoutCause(text: string): string {
  return text.replace(/: .*/s, `: ${HIDDEN}`);
}
