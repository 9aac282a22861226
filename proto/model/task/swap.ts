// A service's swap limit. Specs store memory plus swap, while users specify swap alone.

import type { Resources } from "../../gen/specs.ts";

/** In bytes. -1 is unlimited. Undefined is the default, which equals the memory limit. */
export function swapOf({ memoryBytes, memorySwapBytes }: Resources): number | undefined {
  return memorySwapBytes === undefined || memorySwapBytes < 0 ? memorySwapBytes : memorySwapBytes - memoryBytes;
}

/** Sets the memory limit and keeps the swap allowance. Removing the memory limit also removes the swap limit. */
export function withMemoryLimit(limits: Resources, memoryBytes: number): Resources {
  return withSwap({ ...limits, memoryBytes }, memoryBytes === 0 ? undefined : swapOf(limits));
}

/** The inverse of `swapOf`. */
export function withSwap(limits: Resources, swap: number | undefined): Resources {
  return { ...limits, memorySwapBytes: swap === undefined || swap < 0 ? swap : limits.memoryBytes + swap };
}
