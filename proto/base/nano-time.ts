// The time of a line of a log, as Docker writes it.

/** RFC 3339 with nine digits after the point, so that lines align. */
export function nanoTime(atUs: number): string {
  const seconds = new Date(Math.floor(atUs / 1000)).toISOString().slice(0, 19);
  return `${seconds}.${String(atUs % 1_000_000).padStart(6, "0")}000Z`;
}
