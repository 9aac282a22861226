// Compares the time from submitting 1,000 tasks until all of them run on one node with Nomad's. TSSWARM_BENCH_TASKS sets
// another number.

import { existsSync } from "node:fs";
import { cachePath } from "../support/setup-cache.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { inOwnNamespaces } from "./support/own-namespaces.ts";
import { ratioOf, rounded } from "./support/statistics.ts";

export const bench: Bench = async (signal) => {
  const replicas = Number(process.env["TSSWARM_BENCH_TASKS"] ?? 1_000);
  if (!Number.isInteger(replicas) || replicas < 1 || replicas > 1_000)
    throw new Error("TSSWARM_BENCH_TASKS must be a number from 1 to 1000");
  if (!existsSync(cachePath("nomad/bin/nomad"))) throw new Error("Nomad is missing: install micromamba for setup");
  const time = (lab: BenchLab): Promise<number> => lab.timeService({ name: "web", replicas }, signal);
  const oursMs = await BenchLab.with({ name: "tasks", workers: 0 }, time, signal);
  const [nomad] = await inOwnNamespaces("nomad-tasks.ts", signal, [`${replicas}`]);
  const values = { ours: rounded(oursMs / 1_000), peer: rounded((nomad?.ours ?? NaN) / 1_000) };
  const what = `${replicas} tasks from submission to running`;
  return [{ what, unit: "s", ...values, peer_name: "Nomad with dockerd", ratio: ratioOf(values), runs: 1 }];
};
