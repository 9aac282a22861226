// Formats words, counts and lists for messages.

export function capitalize(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

/** The form that agrees with a number: "task" or "tasks", "is" or "are". */
export function plural(number: number, one: string, many = `${one}s`): string {
  return number === 1 ? one : many;
}

/** "1 task", "2 tasks" */
export function count(number: number, one: string, many?: string): string {
  return `${number} ${plural(number, one, many)}`;
}

/** The first `max` characters, and "..." if there are more. */
export function truncate(text: string, max: number): string {
  return text.length > max ? `${text.slice(0, max)}...` : text;
}

/** The first `max` lines, and a line such as "and 4 more" for the rest. */
export function truncateLines(lines: readonly string[], max: number): readonly string[] {
  return lines.length > max ? [...lines.slice(0, max), `and ${lines.length - max} more`] : lines;
}

/** "a, b, c and 4 more" */
export function shortList(names: readonly string[], max: number): string {
  const more = names.length > max ? ` and ${names.length - max} more` : "";
  return `${names.slice(0, max).join(", ")}${more}`;
}

/** Orders names by code unit, so that lists are the same in every locale. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
