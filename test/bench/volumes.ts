// Runs the benchmarks of volume moves. Each has its own file and can also run alone.

import type { Bench } from "./main.ts";
import { bench as copy } from "./volumes-copy.ts";
import { bench as pause } from "./volumes-pause.ts";

export const parts: readonly string[] = ["volumes-pause", "volumes-copy"];

export const bench: Bench = async (signal) => [...(await pause(signal)), ...(await copy(signal))];
