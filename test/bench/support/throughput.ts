// Measures the TCP throughput of container pairs with one iperf3 stream, in interleaved rounds.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { inside } from "../../container/support/overlay-lab.ts";
import { spinUntil } from "../../support/time/spin-until.ts";
import type { Pair } from "./overlay-layouts.ts";
import type { BenchRow } from "./row.ts";
import { median, rounded } from "./statistics.ts";

const ROUNDS = 31;
const SECONDS = 1;
const PORT = 5_201;
/** iperf3 reports bits per second. */
const GIGA = 1e9;
const SERVER_CPU = Math.min(1, availableParallelism() - 1);

/** Each round's Gb/s, by the name of the pair. */
type Samples = ReadonlyMap<string, readonly number[]>;

const running = new Set<ChildProcess>();

/**
 * Returns the Gb/s received by the server. Always uses the same congestion control algorithm, whatever the host's
 * default.
 */
async function measure(name: string, pair: Pair): Promise<number> {
  // Use a one-shot server, because a persistent one is slow to notice that a client has finished.
  const server = iperf(pair.server, { cpu: SERVER_CPU, words: ["-s", "-1"] });
  await spinUntil(() => inside(pair.server, "ss -Hltn").includes(`:${PORT} `));
  const client = iperf(pair.client, { cpu: 0, words: ["-c", pair.address, "-t", `${SECONDS}`, "-C", "cubic", "-J"] });
  const [said] = await Promise.all([client, server]);
  const told = JSON.parse(said) as { readonly end?: { readonly sum_received?: { readonly bits_per_second: number } } };
  const value = (told.end?.sum_received?.bits_per_second ?? Number.NaN) / GIGA;
  if (!(value > 0)) throw new Error(`${name}: no figure in ${said}`);
  return value;
}

/** Runs iperf3 at high priority to reduce noise, and returns its output. */
async function iperf(
  where: { readonly pid: number },
  { cpu, words }: { readonly cpu: number; readonly words: readonly string[] },
): Promise<string> {
  const place = ["-t", `${where.pid}`, "-n", "nice", "-n", "-20", "taskset", "-c", `${cpu}`];
  const child = spawn("nsenter", [...place, "iperf3", "-p", `${PORT}`, ...words], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  running.add(child);
  let said = "";
  child.stdout.on("data", (data: Buffer) => (said += data.toString()));
  await once(child, "close");
  running.delete(child);
  return said;
}

export async function throughputRounds(ways: Readonly<Record<string, Pair>>, signal: AbortSignal): Promise<Samples> {
  const samples = new Map(Object.keys(ways).map((name) => [name, [] as number[]]));
  const order = Object.entries(ways);
  for (let round = -1; round < ROUNDS; round += 1) {
    // Compared variants run back to back, in reverse order every other round.
    for (const [name, pair] of round % 2 === 0 ? order : order.toReversed()) {
      signal.throwIfAborted();
      const value = await measure(name, pair);
      if (round >= 0) samples.get(name)?.push(value);
    }
  }
  return samples;
}

/** `ours` and `peer` name pairs. */
export function throughputRow(
  samples: Samples,
  row: { readonly what: string; readonly ours: string; readonly peer: string; readonly peerName: string },
): BenchRow {
  const ours = samples.get(row.ours) ?? [];
  const peer = samples.get(row.peer) ?? [];
  return {
    what: row.what,
    unit: "Gb/s",
    ours: rounded(median(ours)),
    peer: rounded(median(peer)),
    peer_name: row.peerName,
    ratio: Math.round(median(ours.map((value, at) => value / (peer[at] ?? Number.NaN))) * 100) / 100,
    runs: ROUNDS,
  };
}

export function stopIperf(): void {
  for (const child of running) child.kill("SIGKILL");
}
