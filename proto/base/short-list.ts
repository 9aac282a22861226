// Truncates lists of names so that messages stay short.

/** "a, b, c and 4 more" */
export function shortList(names: readonly string[], max: number): string {
  const more = names.length > max ? ` and ${names.length - max} more` : "";
  return `${names.slice(0, max).join(", ")}${more}`;
}
