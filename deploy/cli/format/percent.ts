// A share as `docker stats` prints it: "12.50%" of 0.125.

export function percent(part: number): string {
  return `${(Number.isFinite(part) && part > 0 ? part * 100 : 0).toFixed(2)}%`;
}
