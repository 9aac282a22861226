// Distributes seeds to threads. A thread that exits before reporting all its seeds is a failure, unless it was stopped
// because another run failed.

import type { Worker } from "node:worker_threads";

export interface Threads<Report extends { readonly seed: number }> {
  readonly seeds: readonly number[];
  /** How many threads run at once. */
  readonly threads: number;
  /** Starts a thread that posts one report per seed and exits. A message tells it to skip its remaining seeds. */
  readonly start: (seeds: readonly number[]) => Worker;
  /** Receives a report. Returning false stops the remaining threads. */
  readonly take: (report: Report) => boolean;
}

/** Settles when every thread has exited. Rejects if one failed or skipped seeds. */
export async function onThreads<Report extends { readonly seed: number }>(what: Threads<Report>): Promise<void> {
  const { seeds, threads, start, take } = what;
  if (seeds.length === 0) throw new RangeError("there is no seed to run");
  const workers: Worker[] = [];
  let isEnough = false;
  const run = async (mine: readonly number[]): Promise<void> => {
    const left = new Set(mine);
    const worker = start(mine);
    workers.push(worker);
    worker.on("message", (report: Report) => {
      left.delete(report.seed);
      if (take(report)) return;
      isEnough = true;
      // Node aborts if a thread is terminated while it creates a zlib stream.
      for (const each of workers) each.postMessage("stop");
    });
    const code = await new Promise<number>((resolve, reject) => {
      worker.on("exit", resolve);
      worker.on("error", reject);
    });
    const [next] = left;
    if (next !== undefined && !isEnough)
      throw new Error(
        `a thread ended with ${code} at seed ${next}, and ${left.size} of its ${mine.length} seeds did not run`,
      );
  };
  try {
    const count = Math.min(threads, seeds.length);
    await Promise.all(
      Array.from({ length: count }, (_, thread) => run(seeds.filter((_seed, place) => place % count === thread))),
    );
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}
