// Runs the network benchmarks. Each has its own file and can also run alone.

import type { Bench } from "./main.ts";
import { bench as change } from "./network-change.ts";
import { bench as encrypted } from "./network-encrypted.ts";
import { bench as mesh } from "./network-mesh.ts";
import { bench as overlay } from "./network-overlay.ts";

/** With --against, these alternate separately. Releases before 0.3.0 have no network-encrypted. */
export const parts: readonly string[] = ["network-overlay", "network-mesh", "network-change"];

export const bench: Bench = async (signal) => [
  ...(await overlay(signal)),
  ...(await encrypted(signal)),
  ...(await mesh(signal)),
  ...(await change(signal)),
];
