// Reports the autoscaler's and the canary judge's decisions on simulated traffic. The tests assert the same figures.

import { simulateDay, simulateStep } from "../support/clusters/autoscale-simulation.ts";
import { HEALTHY, simulateReleases } from "../support/clusters/canary-simulation.ts";
import type { Bench } from "./main.ts";

const SEEDS = Array.from({ length: 20 }, (_, index) => index + 1);
const RELEASES = 100;

export const bench: Bench = () => {
  const day = simulateDay(1);
  const rolledBack = (errorRate: number): number =>
    simulateReleases({ canary: { ...HEALTHY, errorRate }, canaryRequests: 1_000 }, { count: RELEASES }).rolledBack;
  return Promise.resolve([
    ...(["requests", "cpu"] as const).map((metric) => ({
      what: `simulated fivefold load by ${metric}, until enough replicas are requested, slowest`,
      unit: "s",
      ours: Math.max(...SEEDS.map((seed) => simulateStep(metric, seed))),
      runs: SEEDS.length,
    })),
    { what: "scaling decisions in a simulated day", unit: "decisions", ours: day.decisions, runs: 1 },
    { what: "oscillations in that day", unit: "oscillations", ours: day.oscillations, runs: 1 },
    { what: "releases with 5% errors rolled back", unit: "releases", ours: rolledBack(0.05), runs: RELEASES },
    { what: "releases with 0.1% errors rolled back", unit: "releases", ours: rolledBack(0.001), runs: RELEASES },
  ]);
};
