// Quotes words for a POSIX shell.

/** Leaves a word without special characters as it is. zsh expands a leading "=". */
export function shellWord(text: string): string {
  return /^[\w@%+:,./-][\w@%+:,./=-]*$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
