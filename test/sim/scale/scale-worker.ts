// The worker thread of the scale simulation. It alternates between the two sizes, and exits with 1 if a limit is missed.

import { workerData } from "node:worker_threads";
import { limitsOf } from "./limits.ts";
import { type Life, type Size, live } from "./phases.ts";

export interface ScaleJob extends Size {
  readonly rounds: number;
}

/** Without a warm-up, the smaller cluster would pay for compiling the code, which would hide growth. */
const WARM_UP: Size = { nodes: 200, tasks: 4_000 };

const { nodes, rounds, tasks } = workerData as ScaleJob;
const tenth: Life[] = [];
const full: Life[] = [];
await live(WARM_UP, () => undefined);
for (let round = 0; round < rounds; round += 1) {
  tenth.push(await live({ nodes: Math.round(nodes / 10), tasks: Math.round(tasks / 10) }, console.log));
  full.push(await live({ nodes, tasks }, console.log));
}
for (const { max, name, value } of limitsOf({ full, tenth })) {
  const isMet = value <= max;
  console.log(`${isMet ? "met   " : "MISSED"} ${value.toFixed(2).padStart(7)}, at most ${max}: ${name}`);
  if (!isMet) process.exitCode = 1;
}
