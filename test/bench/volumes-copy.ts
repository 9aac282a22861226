// Measures the move of an idle volume: its speed next to rsync over SSH, and the daemons' memory at two sizes.

import { randomBytes } from "node:crypto";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { labDir, labNodePaths, nodeOf } from "../../deploy/lab/lab.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { inTurns } from "./support/interleave.ts";
import { memoryPeakOf } from "./support/process-memory.ts";
import type { BenchRow } from "./support/row.ts";
import { run } from "./support/run.ts";
import { withSshd } from "./support/sshd.ts";
import { ratioOf, rounded } from "./support/statistics.ts";

const SMALL_MB = 200;
const LARGE_MB = 2_000;
/** Each 100 MB is one large file and this many of 10 kB. */
const SMALL_FILES = 1_000;
const RUNS = 3;

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "vco", workers: 2 },
    async (lab) => {
      const small = await memoryMb(lab, { name: "small", sizeMb: SMALL_MB }, signal);
      const large = await memoryMb(lab, { name: "large", sizeMb: LARGE_MB }, signal);
      const memory = { ours: large, peer: small };
      const what = `peak memory of a daemon that moves ${LARGE_MB} MB`;
      return [
        await speed(lab, signal),
        { what, unit: "MB", ...memory, peer_name: `${SMALL_MB} MB`, ratio: ratioOf(memory), runs: 1 },
      ];
    },
    signal,
  );

async function memoryMb(
  bench: BenchLab,
  { name, sizeMb }: { readonly name: string; readonly sizeMb: number },
  signal: AbortSignal,
): Promise<number> {
  await bench.tsswarm(["volume", "create", name], signal, { at: "w1" });
  const [large, small] = [randomBytes(90_000_000), randomBytes(10_000)];
  for (let part = 0; part < sizeMb / 100; part++) {
    const dir = `${dataDir(bench, "w1", name)}/${part}`;
    await mkdir(dir);
    await writeFile(`${dir}/large`, large);
    for (let file = 0; file < SMALL_FILES; file++) await writeFile(`${dir}/${file}`, small);
  }
  const peaks = ["w1", "w2"].map((node) => memoryPeakOf(bench.pidOf(node)));
  await bench.tsswarm(["volume", "move", name, "w2"], signal);
  return rounded(Math.max(...peaks.map((peak) => peak())));
}

/** Both copy into an empty directory and sync it. The move's time is the whole command's, with its final pass. */
async function speed(bench: BenchLab, signal: AbortSignal): Promise<BenchRow> {
  const { lab } = bench;
  const options = { env: process.env };
  const copy = `${labDir(lab.name)}/copy`;
  let [home, other] = ["w2", "w1"];
  const move = async (): Promise<number> => {
    await bench.tsswarm(["volume", "rm", "--local", "large"], signal, { at: other });
    await run(["sh", "-c", "sleep 5; sync"], options, signal);
    [home, other] = [other, home];
    const startedMs = performance.now();
    await bench.tsswarm(["volume", "move", "large", home], signal);
    return performance.now() - startedMs;
  };
  const rsync = async (ssh: string): Promise<number> => {
    await rm(copy, { recursive: true, force: true });
    await run(["sync"], options, signal);
    const source = `${nodeOf(lab, "w1").address}:${dataDir(bench, home, "large")}/`;
    const onNode = ["nsenter", `--net=/run/netns/${labNodePaths(lab.name, "w2").netns}`];
    const copyMs = await run([...onNode, "rsync", "-aHAXS", "--numeric-ids", "-e", ssh, source, copy], options, signal);
    return copyMs + (await run(["sync", "-f", copy], options, signal));
  };
  const row = { what: `move of ${LARGE_MB} MB`, peer_name: "rsync over SSH", runs: RUNS };
  const times = await withSshd({ lab, node: "w1" }, (ssh) => inTurns(row, [move, () => rsync(ssh)]), signal);
  const rateOf = (ms = NaN): number => rounded((LARGE_MB * 1_000) / ms);
  const rates = { ours: rateOf(times.ours), peer: rateOf(times.peer) };
  return { ...row, unit: "MB/s", ...rates, ratio: ratioOf(rates) };
}

function dataDir({ lab }: BenchLab, node: string, volume: string): string {
  return `${labNodePaths(lab.name, node).stateDir}/volumes/${volume}/_data`;
}
