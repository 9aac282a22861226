// How long history takes to answer after a busy week (test/sim/week), and its size. Command and manager are one process here.

import { eventsOf } from "../../manager/events/events-of.ts";
import { withBusyWeek } from "../sim/week/on-disk.ts";
import { DAY_MS, must } from "../sim/week/week.ts";
import type { Bench, BenchRow } from "./main.ts";
import { median } from "./support/figures.ts";

export const bench: Bench = (signal) =>
  withBusyWeek(async ({ cluster, diskMib, heldMib }) => {
    const events = async (days: number): Promise<void> => {
      const from = { sinceMs: cluster.clock.now() - days * DAY_MS };
      for await (const commit of cluster.keeper.history.commits({ from, until: "now" }, signal)) eventsOf(commit);
    };
    const rows: BenchRow[] = [
      { what: "disk", unit: "MiB", ours: Math.round(diskMib), runs: 1 },
      { what: "memory of the state and its history", unit: "MiB", ours: Math.round(heldMib()), runs: 1 },
    ];
    for (const line of ["service ps app7", "node ls", "why app7"])
      rows.push(...(await timed(`${line} --at`, 7, (run) => must(cluster, `${line} --at ${run * 611 + 5}m`))));
    return [
      ...rows,
      ...(await timed("diff of a day", 5, () => must(cluster, "diff --since 1d"))),
      ...(await timed("diff of the week", 1, () => must(cluster, "diff --since 7d"))),
      ...(await timed("events of a day", 5, () => events(1))),
      ...(await timed("events of the week", 1, () => events(7))),
    ];
  });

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
