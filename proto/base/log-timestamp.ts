// Formats log timestamps as Docker does.

/** RFC 3339 with nine fractional digits, so that lines align. */
export function printLogTimestamp(atUs: number): string {
  const seconds = new Date(Math.floor(atUs / 1000)).toISOString().slice(0, 19);
  return `${seconds}.${String(atUs % 1_000_000).padStart(6, "0")}000Z`;
}
