// Tests how a router's measurements become metrics, rates and Redis records.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { MinuteFile } from "../../../../agent/stats/history/minute-file.ts";
import { statsBetween } from "../../../../agent/stats/history/rates.ts";
import { TrafficMeter } from "../../../../agent/stats/traffic-meter.ts";
import type { NodeSample, Span } from "../../../../agent/stats/types.ts";
import { routeFamilies } from "../../../../deploy/daemon/metrics/routes.ts";
import { metricsText } from "../../../../deploy/daemon/metrics/text.ts";
import { Figures, Usage } from "../../../../proto/gen/figures.ts";
import { TrafficSample } from "../../../../proto/gen/routes.ts";
import { statsFromRecord, statsRecord } from "../../../../proto/model/monitoring/redis-stats.ts";
import {
  MINUTE_MS,
  OTHER_SERVICES,
  averageBySteps,
  busiestServices,
} from "../../../../proto/model/monitoring/stats.ts";
import { trafficSummary } from "../../../../proto/model/monitoring/traffic.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { START_MS, nodeSample } from "../../../support/agent/measured-node.ts";
import { valuesOf } from "../../../support/docs/metrics.ts";

const NAMES = new Map(Object.entries({ s1: "web", s2: "idle" }));
const FAST = TrafficSample.create({ serviceId: "s1", taskId: "a", requests: 90, open: 2, latencyCounts: [90] });
const SLOW = TrafficSample.create({
  serviceId: "s1",
  taskId: "b",
  requests: 10,
  errors: 4,
  clientErrors: 3,
  latencyCounts: [0, 0, 10],
});

class Router {
  readonly clock = new ManualClock(START_MS);
  readonly meter = new TrafficMeter(this.clock);

  async serve(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.clock.advance(1_000);
      this.meter.add([FAST, SLOW], NAMES);
    }
  }

  sample(): NodeSample {
    return { ...nodeSample(this.clock.monotonicMs(), []), router: this.meter.sample() };
  }

  scrape(): string {
    return [...metricsText(routeFamilies(this.meter.sample()), "classic")].join("");
  }
}

function ratesOf(span: Span): readonly string[] {
  return statsBetween(span, []).services.map(({ name, traffic }) => `${name} ${traffic?.requests} ${traffic?.errors}`);
}

test("metrics add up a service's tasks, and end with its routes or with the router", async () => {
  const router = new Router();
  assert.equal(router.scrape(), "");
  await router.serve(2);
  const web = (name: string): number[] => valuesOf(router.scrape(), `tsswarm_route_${name}`, 'service="web"');
  assert.deepEqual(["requests_total", "errors_total", "open_requests"].flatMap(web), [200, 8, 2]);
  assert.deepEqual(web("client_errors_total"), [6]);
  assert.deepEqual(web("response_duration_seconds_bucket"), [180, 180, ...Array<number>(9).fill(200)]);
  assert.match(router.scrape(), /le="0.005"} 180\n[^]*le="10.0"} 200\n.*le="\+Inf"} 200\n/);
  router.meter.add([FAST], new Map([["s2", "idle"]]));
  assert.deepEqual(web("requests_total"), []);
  assert.deepEqual(valuesOf(router.scrape(), "tsswarm_route_requests_total", "idle"), [0]);
  await router.clock.advance(61_000);
  assert.equal(router.scrape(), "");
});

test("a steady load has the same rate however a span falls between measurements", async () => {
  const router = new Router();
  await router.serve(2);
  const early = router.sample();
  await router.clock.advance(900);
  const late = router.sample();
  await router.clock.advance(100);
  router.meter.add([FAST, SLOW], NAMES);
  await router.serve(1);
  assert.deepEqual(ratesOf({ before: early, after: late }), ["web 100 4"]);
  assert.deepEqual(ratesOf({ before: late, after: router.sample() }), ["web 100 4"]);
});

test("a router that ran for part of a minute counts for that part", async () => {
  const router = new Router();
  const first = router.sample();
  await router.clock.advance(30_000);
  await router.serve(30);
  const second = router.sample();
  await router.serve(15);
  await router.clock.advance(45_000);
  const third = router.sample();
  await router.clock.advance(1_000);
  assert.deepEqual(ratesOf({ before: first, after: second }), ["web 50 2"]);
  assert.deepEqual(ratesOf({ before: second, after: third }), ["web 25 1"]);
  assert.deepEqual(ratesOf({ before: third, after: router.sample() }), []);
});

test("a step of stored minutes weighs each by its requests, including minutes without traffic", async (t) => {
  const dir = await mkdtemp(`${tmpdir()}/tsswarm-traffic-`);
  t.after(() => rm(dir, { recursive: true }));
  const file = new MinuteFile(dir);
  const minutes: readonly Usage["traffic"][] = [
    { requests: 90, errors: 0, latencies: [90] },
    { requests: 10, errors: 4, latencies: [0, 0, 0, 0, 10] },
    undefined,
    undefined,
  ];
  for (const [at, traffic] of minutes.entries())
    await file.write(
      Figures.create({ atMs: START_MS + at * MINUTE_MS, count: 1, services: [{ name: "web", traffic }] }),
    );
  const range = { sinceMs: START_MS, untilMs: START_MS + 4 * MINUTE_MS, stepMs: 4 * MINUTE_MS };
  const stored = file.read(range, t.signal);
  const [step] = await Array.fromAsync(averageBySteps(stored, { range, withServices: true, services: [] }));
  const { errorShare, p95Ms, requests } = trafficSummary(step?.services[0]?.traffic ?? assert.fail("no traffic"));
  assert.deepEqual([requests, errorShare, p95Ms], [25, 0.04, 75]);
});

test("Redis records keep their first twelve numbers, and have traffic only if there was some", () => {
  const traffic = { requests: 3, errors: 0.5, latencies: [1, 0, 2] };
  const minute = Figures.create({
    count: 1,
    node: {},
    services: [
      { name: "web", traffic },
      { name: "db", tasks: 1 },
    ],
  });
  const { fields } = statsRecord(minute);
  assert.deepEqual(fields, { node: "0", "service:web": `${"0 ".repeat(12)}3 0.5 1 0 2`, "service:db": "1" });
  const stored = Object.fromEntries(Object.entries(fields).map(([key, text]) => [key, Buffer.from(text)]));
  assert.deepEqual(statsFromRecord({ atMs: 0, fields: stored }, { withServices: true, services: [] }), minute);
});

test("a service with only requests can be among the busiest", () => {
  const services = [
    ...["a", "b", "c"].map((name) => Usage.create({ name, cpus: 1 })),
    Usage.create({ name: "web", traffic: { requests: 9 } }),
  ];
  assert.deepEqual(
    busiestServices(services, 2).map(({ name }) => name),
    ["web", OTHER_SERVICES],
  );
});

test("recent traffic covers the last 30 seconds, however young the node's last sample is", async () => {
  const router = new Router();
  await router.serve(60);
  const requestsAfter = async (idleSeconds: number): Promise<number | undefined> => {
    const before = router.sample();
    for (let second = 0; second < idleSeconds; second++) {
      await router.clock.advance(1_000);
      router.meter.add([], NAMES);
    }
    const after = router.sample();
    return statsBetween({ before, after, trafficSince: after.router?.earlier }, []).services[0]?.traffic?.requests;
  };
  assert.equal(await requestsAfter(16), 1_400 / 30);
  assert.equal(await requestsAfter(15), undefined);
});
