// Measures history query time and history size after three days of the busy week (test/sim/week). The CLI and the
// manager share one process. Days outside a query's range add no cost.

import { commitEvents } from "../../manager/features/events/commit-events.ts";
import { withBusyWeek } from "../sim/week/on-disk.ts";
import { DAY_MS, must } from "../sim/week/week.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { median } from "./support/statistics.ts";

const DAYS = 3;

export const bench: Bench = (signal) =>
  withBusyWeek(async ({ cluster, diskMib, heldMib }) => {
    const events = async (): Promise<void> => {
      const from = { sinceMs: cluster.clock.now() - DAY_MS };
      for await (const commit of cluster.historyStore.history.commits({ from, until: "now" }, signal))
        commitEvents(commit);
    };
    const rows: BenchRow[] = [
      { what: "disk for a day", unit: "MiB", ours: Math.round(diskMib / DAYS), runs: 1 },
      { what: "memory of the state and its history", unit: "MiB", ours: Math.round(heldMib()), runs: 1 },
    ];
    for (const line of ["service ps app7", "node ls", "why app7"])
      rows.push(...(await timed(`${line} --at`, 7, (run) => must(cluster, `${line} --at ${run * 311 + 5}m`))));
    return [
      ...rows,
      ...(await timed("diff of a day", 5, () => must(cluster, "diff --since 1d"))),
      ...(await timed("diff of two days", 5, () => must(cluster, "diff --since 2d"))),
      ...(await timed("events of a day", 3, events)),
    ];
  }, DAYS);

async function timed(what: string, runs: number, ask: (run: number) => Promise<unknown>): Promise<readonly BenchRow[]> {
  const [wallMs, cpuMs]: [number[], number[]] = [[], []];
  for (let run = 0; run < runs; run += 1) {
    const [startMs, cpu] = [performance.now(), process.threadCpuUsage()];
    await ask(run);
    const { system, user } = process.threadCpuUsage(cpu);
    wallMs.push(performance.now() - startMs);
    cpuMs.push((system + user) / 1_000);
  }
  return [
    { what, unit: "ms", ours: Math.round(median(wallMs)), runs },
    { what: `${what}, CPU of the main thread`, unit: "ms", ours: Math.round(median(cpuMs)), runs },
  ];
}
