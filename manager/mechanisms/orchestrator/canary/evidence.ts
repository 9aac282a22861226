// Measures how strongly two counts show that something bad happens more often in one version than in the other.

export interface Rate {
  readonly bad: number;
  readonly total: number;
}

export const NO_RATE: Rate = { bad: 0, total: 0 };

export function addRates(a: Rate = NO_RATE, b: Rate = NO_RATE): Rate {
  return { bad: a.bad + b.bad, total: a.total + b.total };
}

/** Smaller ratios of the odds are no regression, however certain they are. */
const ODDS_RATIO_MIN = 1.5;

export function fractionOf({ bad, total }: Rate): number {
  return total === 0 ? 0 : bad / total;
}

/**
 * Returns the log-likelihood ratio of "the rates differ" to "they are equal" (half the G statistic), or 0 unless
 * `worse` exceeds `better` by the odds ratio and by the fraction `margin`. Equal rates reach a value x with a
 * probability below e^-x.
 */
export function evidenceOf({ better, worse }: Readonly<Record<"better" | "worse", Rate>>, margin: number): number {
  const [high, low] = [fractionOf(worse), fractionOf(better)];
  if (better.total === 0 || high - low < margin || high * (1 - low) < ODDS_RATIO_MIN * low * (1 - high)) return 0;
  return logLikelihood(worse) + logLikelihood(better) - logLikelihood(addRates(worse, better));
}

function logLikelihood({ bad, total }: Rate): number {
  const term = (count: number): number => (count === 0 ? 0 : count * Math.log(count / total));
  return term(bad) + term(total - bad);
}
