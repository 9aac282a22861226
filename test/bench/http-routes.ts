// Replaces one task among 1,000 routes with certificates, and counts HAProxy's reloads. The other routes have no tasks.

import { systemClock } from "../../proto/base/clock.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { cpuMs } from "./support/cpu-time.ts";
import { memoryOf } from "./support/process-memory.ts";
import { HOST, haproxyOf } from "./support/routed-lab.ts";
import { median, rounded } from "./support/statistics.ts";

const SERVICES = 37;
const ROUTES_EACH = 27;
const CHANGES = 9;
const IDLE_MS = 10_000;

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "hro", workers: 0 },
    async (lab) => {
      const create = (name: string, replicas: number, hosts: readonly string[]): Promise<void> => {
        const routes = hosts.flatMap((host) => ["--route", `host=${host},port=80,tls=internal`]);
        const flags = ["--name", name, "--replicas", `${replicas}`, "--update-monitor", "0s", ...routes];
        return lab.tsswarm(["service", "create", ...flags, "tsswarm/demo:1"], signal);
      };
      await create("shop", 1, [HOST]);
      const withOne = await replaceTask(lab, signal);
      for (let service = 0; service < SERVICES; service++) {
        const hosts = Array.from({ length: ROUTES_EACH }, (_, route) => `r${route}.s${service}.example.com`);
        await create(`s${service}`, 0, hosts);
      }
      const before = await haproxyOf(lab, signal);
      const ours = await replaceTask(lab, signal);
      const after = await haproxyOf(lab, signal);
      const used = (): number => cpuMs(after.current) + cpuMs(after.master) + cpuMs(lab.pidOf("m1"));
      const usedMs = used();
      await systemClock.sleep(IDLE_MS, signal);
      const times = { ours, peer: withOne, peer_name: "with one route", ratio: rounded(ours / withOne) };
      return [
        { what: "reloads to add 999 routes", unit: "reloads", ours: before.reloads, runs: 1 },
        { what: "reloads to replace one task", unit: "reloads", ours: after.reloads - before.reloads, runs: CHANGES },
        { what: "replacing one task among 1,000 routes", unit: "ms", ...times, runs: CHANGES },
        { what: "idle CPU of HAProxy and the daemon", unit: "%", ours: ((used() - usedMs) * 100) / IDLE_MS, runs: 1 },
        {
          what: "memory of HAProxy's worker",
          unit: "MB",
          ours: Math.round(memoryOf(after.current).residentMb),
          runs: 1,
        },
      ];
    },
    signal,
  );

/** Returns the median milliseconds of `service update --force`, which ends when the routers serve the new task. */
async function replaceTask(lab: BenchLab, signal: AbortSignal): Promise<number> {
  const times: number[] = [];
  for (let change = 0; change < CHANGES; change++) {
    const startedMs = systemClock.monotonicMs();
    await lab.tsswarm(["service", "update", "--force", "shop"], signal);
    times.push(systemClock.monotonicMs() - startedMs);
  }
  return Math.round(median(times));
}
