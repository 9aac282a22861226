// A service's swap limit. Specs store memory plus swap, while users specify swap alone.

import type { Resources } from "../../gen/specs.ts";

/** In bytes. -1 is unlimited. Undefined is the default, which equals the memory limit. */
export function swapOf({ memoryBytes, memorySwapBytes }: Resources): number | undefined {
  return memorySwapBytes === undefined || memorySwapBytes < 0 ? memorySwapBytes : memorySwapBytes - memoryBytes;
}

/** Sets the memory limit and keeps the swap allowance. Removing the memory limit also removes the swap limit. */
export function withMemoryLimit(limits: Resources, memoryBytes: number): Resources {
  const swap = swapOf(limits);
  const memorySwapBytes = memoryBytes === 0 || swap === undefined ? undefined : swap < 0 ? -1 : memoryBytes + swap;
  return { ...limits, memoryBytes, memorySwapBytes };
}
