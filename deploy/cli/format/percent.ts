// Formats a fraction like `docker stats`: 0.125 becomes "12.50%".

export function percent(part: number): string {
  return `${(Number.isFinite(part) && part > 0 ? part * 100 : 0).toFixed(2)}%`;
}
