// Arithmetic for the HTTP traffic in stats. Histograms are added up, and only then turned into percentiles.

import type { Traffic } from "../../gen/figures.ts";
import { addLatencies, latencyQuantileMs } from "../routes/latency.ts";

/** The period that the traffic in recent stats covers. */
export const RECENT_TRAFFIC_MS = 30_000;

export interface TrafficSummary {
  /** Per second. */
  readonly requests: number;
  readonly errors: number;
  /** The fraction of requests that failed. This and the percentiles are undefined without requests. */
  readonly errorShare: number | undefined;
  readonly p50Ms: number | undefined;
  readonly p95Ms: number | undefined;
}

export function hasTraffic({ errors, latencies, requests }: Traffic): boolean {
  return requests > 0 || errors > 0 || latencies.some((rate) => rate > 0);
}

export function addTraffic(sum: Traffic | undefined, traffic: Traffic, weight: number): Traffic {
  return {
    requests: (sum?.requests ?? 0) + traffic.requests * weight,
    errors: (sum?.errors ?? 0) + traffic.errors * weight,
    latencies: addLatencies(
      sum?.latencies ?? [],
      traffic.latencies.map((rate) => rate * weight),
    ),
  };
}

export function trafficSummary({ errors, latencies, requests }: Traffic): TrafficSummary {
  return {
    requests,
    errors,
    // A request can fail in a later interval than the one that counted it.
    errorShare: requests + errors === 0 ? undefined : Math.min(1, errors / requests),
    p50Ms: latencyQuantileMs(latencies, 0.5),
    p95Ms: latencyQuantileMs(latencies, 0.95),
  };
}
