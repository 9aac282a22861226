// Measures pgbench's rate on a volume with the default snapshots, next to the same volume without them.

import { rename } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { listHistory } from "../../agent/volume/btrfs/history/entries.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { checkedTransactions, initializePgbench, startPgbench } from "../stateful/support/pgbench.ts";
import { DATA_DIR } from "../stateful/support/postgres-image.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { importPostgres } from "./support/postgres.ts";
import { median, rounded } from "./support/statistics.ts";

/** The tables and indexes take 1.1 GB. */
const SCALE = 75;
/** Any such period has one snapshot. */
const ROUND_MS = 60_000;
const RUNS = 5;
const SIDES = [
  { name: "on", options: "" },
  { name: "off", options: ",volume-opt=snapshots=false" },
];

export const bench: Bench = (signal) =>
  BenchLab.with({ name: "vsn", workers: 0 }, async (lab) => [await measure(lab, signal)], signal);

async function measure(bench: BenchLab, signal: AbortSignal) {
  const { lab } = bench;
  const host = lab.nodes[0]?.address ?? "";
  const service = await importPostgres(bench, signal);
  // Each side has its own volume, because snapshots fragment the files for good. Only one runs at a time.
  const running = async <T>({ name, options }: (typeof SIDES)[number], work: () => Promise<T>): Promise<T> => {
    const mount = `source=${name},target=${DATA_DIR},volume-opt=size=10G${options}`;
    await bench.tsswarm(["service", "create", "--name", name, "--mount", mount, ...service], signal);
    const result = await work();
    await bench.tsswarm(["service", "scale", `${name}=0`], signal);
    await bench.tsswarm(["service", "rm", name], signal);
    return result;
  };
  const rate = async (name: string): Promise<number> => {
    const before = await checkedTransactions(lab, host);
    const stop = startPgbench(lab, host);
    await expireOldest(bench, name);
    await sleep(ROUND_MS, undefined, { signal }).finally(async () => {
      const errors = await stop();
      if (errors !== undefined) throw new Error(`pgbench failed: ${errors}`);
    });
    return ((await checkedTransactions(lab, host)) - before) / (ROUND_MS / 1_000);
  };
  for (const side of SIDES) await running(side, () => initializePgbench(lab, host, SCALE));
  const rates = SIDES.map((): number[] => []);
  for (let round = 0; round < RUNS; round++)
    for (const index of round % 2 === 0 ? [0, 1] : [1, 0])
      rates[index].push(await running(SIDES[index], () => rate(SIDES[index].name)));
  const kept = (await Promise.all(SIDES.map(({ name }) => historyOf(bench, name)))).map(({ length }) => length);
  if (kept[0] < RUNS || kept[1] > 0) throw new Error(`the two volumes kept ${kept.join(" and ")} snapshots`);
  const [ours, peer] = rates.map((each) => rounded(median(each)));
  const ratios = rates[0].map((each, round) => rounded(each / rates[1][round]));
  return {
    what: "pgbench on 1.1 GB with the default snapshots",
    unit: "transactions/s",
    ours,
    peer,
    peer_name: "snapshots=false",
    ratio: rounded(median(ratios)),
    range: [Math.min(...ratios), Math.max(...ratios)],
    runs: RUNS,
  };
}

function historyOf({ lab }: BenchLab, name: string): ReturnType<typeof listHistory> {
  return listHistory({ root: `${labNodePaths(lab.name, "m1").stateDir}/volumes/${name}/pool` });
}

/** After its first hour, a volume also deletes a snapshot each minute. Backdating the oldest has that effect at once. */
async function expireOldest(bench: BenchLab, name: string): Promise<void> {
  const [oldest, next, ...rest] = await historyOf(bench, name);
  if (oldest === undefined || next === undefined || rest.length === 0) return;
  for (const [index, { createdAtMs, dir }] of [oldest, next].entries())
    await rename(dir, dir.replace(`/${createdAtMs}.`, `/${index + 1}.`));
}
