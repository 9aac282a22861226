// Runs the benchmarks of routes, autoscaling and traffic canaries. Each has its own file and can also run alone.

import { bench as cpu } from "./http-cpu.ts";
import { bench as decisions } from "./http-decisions.ts";
import { bench as routes } from "./http-routes.ts";
import { bench as scale } from "./http-scale.ts";
import { bench as updates } from "./http-updates.ts";
import type { Bench } from "./main.ts";

export const parts: readonly string[] = ["http-cpu", "http-updates", "http-scale", "http-decisions", "http-routes"];

export const bench: Bench = async (signal) => [
  ...(await cpu(signal)),
  ...(await updates(signal)),
  ...(await scale(signal)),
  ...(await decisions(signal)),
  ...(await routes(signal)),
];
