// How much swap a service's containers may use, which is stored as memory and swap together and written as swap alone.

import type { Resources } from "../gen/specs.ts";

/** In bytes; -1: unlimited; undefined: as nobody says, as much as the memory. */
export function swapOf({ memoryBytes, memorySwapBytes }: Resources): number | undefined {
  return memorySwapBytes === undefined || memorySwapBytes < 0 ? memorySwapBytes : memorySwapBytes - memoryBytes;
}

/** The swap beside it stays as much as it was; without a limit of memory there is none of swap. */
export function withMemoryLimit(limits: Resources, memoryBytes: number): Resources {
  const swap = swapOf(limits);
  const memorySwapBytes = memoryBytes === 0 || swap === undefined ? undefined : swap < 0 ? -1 : memoryBytes + swap;
  return { ...limits, memoryBytes, memorySwapBytes };
}
