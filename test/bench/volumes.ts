// Runs the benchmarks of volumes. Each has its own file and can also run alone.

import type { Bench } from "./main.ts";
import { bench as copy } from "./volumes-copy.ts";
import { bench as pause } from "./volumes-pause.ts";
import { bench as snapshots } from "./volumes-snapshots.ts";

export const parts: readonly string[] = ["volumes-pause", "volumes-copy", "volumes-snapshots"];

export const bench: Bench = async (signal) => [
  ...(await pause(signal)),
  ...(await copy(signal)),
  ...(await snapshots(signal)),
];
