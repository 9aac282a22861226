// Recognizes the names and paths that differ from stack to stack.

/** Whether the stack's name is in the text as whole words: "pr-1_db" and "/srv/pr-1" have pr-1, and "pr-12_db" does not. */
export function includesStackName(text: string, stack: string): boolean {
  const words = (each: string): string => `-${each.toLowerCase().replaceAll(/[^a-z\d]/g, "-")}-`;
  return words(text).includes(words(stack));
}
