// The latency histogram that routers keep for each task.

/** Inclusive upper bounds of the buckets. One more bucket counts slower responses. */
export const LATENCY_BOUNDS_MS: readonly number[] = [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000];

/** Adds two histograms. An empty list counts as zeros. */
export function addLatencies(a: readonly number[], b: readonly number[]): number[] {
  return Array.from({ length: LATENCY_BOUNDS_MS.length + 1 }, (_, index) => (a[index] ?? 0) + (b[index] ?? 0));
}

/**
 * Estimates a quantile by interpolating within its bucket, as Prometheus does. The result is at most the last bound.
 * Returns undefined for an empty histogram.
 */
export function latencyQuantileMs(counts: readonly number[], quantile: number): number | undefined {
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0) return undefined;
  let rank = quantile * total;
  let lowerMs = 0;
  for (const [index, upperMs] of LATENCY_BOUNDS_MS.entries()) {
    const count = counts[index] ?? 0;
    if (count > 0 && rank <= count) return lowerMs + ((upperMs - lowerMs) * rank) / count;
    rank -= count;
    lowerMs = upperMs;
  }
  return lowerMs;
}

/** "2.5ms", "48ms", "1.2s". An estimate at the last bound stands for anything slower: ">10s". */
export function latencyText(ms: number): string {
  const text = ms < 999.5 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))}ms` : `${Number((ms / 1_000).toFixed(1))}s`;
  return ms === LATENCY_BOUNDS_MS.at(-1) ? `>${text}` : text;
}
