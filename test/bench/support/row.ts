// One result of a benchmark.

export interface BenchRow {
  readonly what: string;
  readonly unit: string;
  readonly ours: number;
  readonly peer?: number;
  readonly peer_name?: string;
  /** ours / peer. */
  readonly ratio?: number;
  /** The lowest and highest ratio of a round, which show the noise. */
  readonly range?: readonly [number, number];
  readonly runs: number;
}
