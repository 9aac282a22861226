// Estimates how many errors come together. A visitor stays on one version, so a burst of one visitor's errors is a
// single piece of evidence (quasi-binomial overdispersion).

import { type Rate, fractionOf } from "./evidence.ts";

/** Sums over intervals, each with its own Rate. */
export interface Scatter {
  readonly badSquares: number;
  readonly products: number;
  readonly totalSquares: number;
}

const NONE: Scatter = { badSquares: 0, products: 0, totalSquares: 0 };
/**
 * An outage of something that both versions need looks like one huge burst. Without a limit, it would discount all
 * evidence against the canary.
 */
const DISPERSION_MAX = 20;

export function withInterval({ bad, total }: Rate, scatter: Scatter = NONE): Scatter {
  return {
    badSquares: scatter.badSquares + bad ** 2,
    products: scatter.products + bad * total,
    totalSquares: scatter.totalSquares + total ** 2,
  };
}

/** The variance between the intervals, as a multiple of that of independent requests. `overall` is their sum. */
export function dispersionOf(overall: Rate, { badSquares, products, totalSquares }: Scatter = NONE): number {
  const fraction = fractionOf(overall);
  const expected = overall.bad * (1 - fraction);
  const observed = badSquares - 2 * fraction * products + fraction ** 2 * totalSquares;
  return expected === 0 ? 1 : Math.min(Math.max(1, observed / expected), DISPERSION_MAX);
}
