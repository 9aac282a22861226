// Measures whether the running jobs leave room for another. Tests with labs spend much of their time waiting.

import { cpus } from "node:os";
import { setTimeout } from "node:timers/promises";

const SAMPLE_MS = 3_000;
const SPARE_CPUS_MIN = 0.75;

/** Time at a low priority counts as spare, because background jobs give it up. */
export async function hasSpareCpu(): Promise<boolean> {
  const spareMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle + times.nice, 0);
  const [beforeMs, startMs] = [spareMs(), performance.now()];
  await setTimeout(SAMPLE_MS);
  return (spareMs() - beforeMs) / (performance.now() - startMs) >= SPARE_CPUS_MIN;
}
