// Types and helpers for Prometheus metrics. Each component keeps its own numbers and reports them on request. There is
// no registry, so a series disappears with its object.

export type MetricLabels = Readonly<Record<string, string>>;

export interface MetricPoint {
  /** Empty values are omitted, which is equivalent in Prometheus. */
  readonly labels?: MetricLabels;
  readonly value: number;
  /** Histograms only. */
  readonly suffix?: "_bucket" | "_sum" | "_count";
}

export interface MetricFamily {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly points: readonly MetricPoint[];
}

type Points = number | readonly MetricPoint[];

export function gauge(name: string, help: string, points: Points): MetricFamily {
  return { name, type: "gauge", help, points: typeof points === "number" ? [{ value: points }] : points };
}

export function counter(name: `${string}_total`, help: string, points: Points): MetricFamily {
  return { ...gauge(name, help, points), type: "counter" };
}

export function histogram(name: `${string}_seconds`, help: string, points: readonly MetricPoint[]): MetricFamily {
  return { name, type: "histogram", help, points };
}

const BOUNDS_MS = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, Infinity];

/** A histogram of durations. */
export class DurationHistogram {
  readonly #buckets = BOUNDS_MS.map((boundMs) => ({ boundMs, count: 0 }));
  #count = 0;
  #sumMs = 0;

  add(ms: number): void {
    for (const bucket of this.#buckets) if (ms <= bucket.boundMs) bucket.count += 1;
    this.#count += 1;
    this.#sumMs += ms;
  }

  histogram(name: `${string}_seconds`, help: string): MetricFamily {
    const points = this.#buckets.map(({ boundMs, count }): MetricPoint => {
      return { suffix: "_bucket", labels: { le: boundText(boundMs / 1000) }, value: count };
    });
    points.push({ suffix: "_count", value: this.#count }, { suffix: "_sum", value: this.#sumMs / 1000 });
    return histogram(name, help, points);
  }
}

/** Formats a bucket limit in OpenMetrics' canonical form: "0.5", "1.0", "+Inf". */
export function boundText(seconds: number): string {
  if (seconds === Infinity) return "+Inf";
  return Number.isInteger(seconds) ? seconds.toFixed(1) : String(seconds);
}
