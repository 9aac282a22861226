// Formats a time for a datetime-local field.

/** Empty for a missing or invalid time. */
export function localText(atMs: number | undefined): string {
  if (atMs === undefined) return "";
  const local = new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime()) ? "" : local.toISOString().slice(0, 19);
}
