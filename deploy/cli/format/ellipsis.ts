// Truncates text to a column's width.

export function ellipsis(text: string, width: number): string {
  const letters = Array.from(text);
  return letters.length > width ? `${letters.slice(0, width - 1).join("")}…` : text;
}
