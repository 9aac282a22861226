// Adds up the router's measurements by service. A service's counters start with its first route and end with its last.

import type { Clock } from "../../proto/base/clock.ts";
import type { TrafficSample } from "../../proto/gen/routes.ts";
import { RECENT_TRAFFIC_MS } from "../../proto/model/monitoring/traffic.ts";
import { addLatencies } from "../../proto/model/routes/latency.ts";
import type { RouterSample, ServiceTraffic, TrafficCounters } from "./types.ts";

/** A router that has measured nothing for this long has stopped. */
const STOPPED_MS = 60_000;
const CHECKPOINT_MS = 5_000;

export class TrafficMeter {
  readonly #clock: Clock;
  #sample: RouterSample | undefined;
  /** Oldest first. */
  #checkpoints: readonly TrafficCounters[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `serviceNames` is keyed by ID. Samples of other services are ignored. */
  add(samples: readonly TrafficSample[], serviceNames: ReadonlyMap<string, string>): void {
    const previous = this.sample()?.latest;
    const measured = Map.groupBy(samples, ({ serviceId }) => serviceId);
    const services = new Map<string, ServiceTraffic>();
    for (const [id, name] of serviceNames) {
      const known = previous?.services.get(id) ?? {
        name,
        requests: 0,
        errors: 0,
        clientErrors: 0,
        open: 0,
        latencyCounts: [],
      };
      services.set(id, (measured.get(id) ?? []).reduce(plus, { ...known, open: 0 }));
    }
    const latest: TrafficCounters = { monotonicMs: this.#clock.monotonicMs(), services };
    const ageMs = (counters: TrafficCounters | undefined): number =>
      latest.monotonicMs - (counters?.monotonicMs ?? -Infinity);
    const recent = this.#checkpoints.filter((counters) => ageMs(counters) <= RECENT_TRAFFIC_MS);
    this.#checkpoints = ageMs(recent.at(-1)) < CHECKPOINT_MS ? recent : [...recent, latest];
    this.#sample = { latest, previous, earlier: recent[0] };
  }

  /** Undefined unless this node is a router. */
  sample(): RouterSample | undefined {
    if (this.#sample !== undefined && this.#clock.monotonicMs() - this.#sample.latest.monotonicMs > STOPPED_MS)
      this.#sample = undefined;
    return this.#sample;
  }
}

function plus(sum: ServiceTraffic, sample: TrafficSample): ServiceTraffic {
  return {
    name: sum.name,
    requests: sum.requests + sample.requests,
    errors: sum.errors + sample.errors,
    clientErrors: sum.clientErrors + (sample.clientErrors ?? 0),
    open: sum.open + sample.open,
    latencyCounts: addLatencies(sum.latencyCounts, sample.latencyCounts),
  };
}
