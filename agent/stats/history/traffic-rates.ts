// Computes each routed service's request rates between two samples of the node.

import { type Traffic, Usage } from "../../../proto/gen/figures.ts";
import { hasTraffic } from "../../../proto/model/monitoring/traffic.ts";
import type { NodeSample, Span, TrafficCounters } from "../types.ts";

/** The router measures every second. Counters that are older than this have stood still. */
const FRESH_MS = 3_000;

/** Omits idle services, which would take the place of others in a stored minute. */
export function trafficBetween(span: Span): readonly Usage[] {
  const now = countersAt(span.after);
  let was = countersAt(span.before);
  // A short span can fall between two measurements.
  if (now.monotonicMs === was.monotonicMs) was = span.after.router?.previous ?? was;
  const seconds = (now.monotonicMs - was.monotonicMs) / 1_000;
  if (seconds <= 0) return [];
  return [...now.services].flatMap(([id, { errors, latencyCounts, name, requests }]) => {
    const earlier = was.services.get(id);
    // Counters that decreased were reset.
    const base = earlier !== undefined && earlier.requests <= requests ? earlier : undefined;
    const rate = (count: number, before = 0): number => Math.max(0, count - before) / seconds;
    const traffic: Traffic = {
      requests: rate(requests, base?.requests),
      errors: rate(errors, base?.errors),
      latencies: latencyCounts.map((count, bucket) => rate(count, base?.latencyCounts[bucket])),
    };
    return hasTraffic(traffic) ? Usage.create({ name, traffic }) : [];
  });
}

/** Counters advance in steps, so dividing by the time between the node's samples would make short spans erratic. */
function countersAt({ monotonicMs, router }: NodeSample): TrafficCounters {
  if (router !== undefined && monotonicMs - router.latest.monotonicMs <= FRESH_MS) return router.latest;
  return { monotonicMs, services: router?.latest.services ?? new Map() };
}
