// Formats log attributes as Docker's API does for `details=1`: sorted, URL-encoded and separated by commas.

export function logDetails(attributes: Readonly<Record<string, string>>): string {
  const details = new URLSearchParams(attributes);
  details.sort();
  return details.toString().replaceAll("&", ",");
}
