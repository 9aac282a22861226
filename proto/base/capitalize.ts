// Capitalizes API values for table cells: "ready" becomes "Ready".

export function capitalize(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}
