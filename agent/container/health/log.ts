// A container's most recent health check results, which help explain why it was replaced.

export interface HealthResult {
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  /** 0 means healthy. -1 means that the check could not run or timed out. */
  readonly exitCode: number;
  /** The first HEALTH_OUTPUT_BYTES_MAX bytes of stdout and stderr combined. */
  readonly output: string;
}

export const HEALTH_OUTPUT_BYTES_MAX = 4_096;
const RESULTS_MAX = 5;

/** Invariant: at most RESULTS_MAX results, oldest first. */
export class HealthLog {
  #results: readonly HealthResult[] = [];

  /** Oldest first. */
  get results(): readonly HealthResult[] {
    return this.#results;
  }

  get last(): HealthResult | undefined {
    return this.#results.at(-1);
  }

  add(result: HealthResult): void {
    this.#results = [...this.#results, result].slice(-RESULTS_MAX);
  }
}
