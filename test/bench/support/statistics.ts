// Statistics and rounding for benchmark results.

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((left, right) => left - right);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

/** Rounds to three decimal places. */
export function rounded(value: number): number {
  return Math.round(value * 1_000) / 1_000;
}

/** The ratio of tsswarm's result to the peer's. */
export function ratioOf({ ours, peer }: { readonly ours: number; readonly peer: number }): number {
  return Math.round((ours / peer) * 100) / 100;
}
