// The meaning of a search box, for lists that the page filters and for those that the server does.

/** Whether each word of the query occurs in one of the texts, ignoring case. */
export function matches(query: string, texts: readonly string[]): boolean {
  const all = texts.join("\n").toLowerCase();
  return query
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}
