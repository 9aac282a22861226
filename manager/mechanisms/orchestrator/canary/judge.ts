// Compares the errors and response times of a canary with those of the old version over the same period. Pure.

import { sum } from "../../../../proto/base/arrays.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import { printPercent } from "../../../../proto/model/routes/canary-text.ts";
import { LATENCY_BOUNDS_MS, latencyQuantileMs } from "../../../../proto/model/routes/latency.ts";
import { type Scatter, dispersionOf } from "./dispersion.ts";
import { NO_RATE, type Rate, evidenceOf, fractionOf } from "./evidence.ts";

export interface Traffic {
  readonly requests: number;
  readonly errors: number;
  readonly latencyCounts: readonly number[];
  /**
   * Requests minus responses, over the period of `latencyCounts`. Responses to earlier requests can make it negative.
   */
  readonly unanswered?: number;
  /** The responses with a 4xx status, among those of the routers that count them. */
  readonly rejected?: Rate;
  /** Of the errors. */
  readonly scatter?: Scatter;
}

export interface Observation {
  readonly canary: Traffic;
  readonly baseline: Traffic;
  readonly observedMs: number;
}

/** `reason` continues a sentence that starts with "its canary". */
export type Judgement =
  | { readonly kind: "wait" }
  | { readonly kind: "promote" | "rollBack" | "pause"; readonly reason: string };

/** Each version needs this many requests for a promotion. */
export const REQUESTS_MIN = 100;

/**
 * Thresholds for `evidenceOf`. The canary is judged every second, and each check is a chance to be wrong, so an early
 * rollback needs far more evidence than the single check at the end.
 */
const EVIDENCE = { early: 14, final: 6, doubt: 3 } as const;
/**
 * An early rollback needs this many bad requests. One connection reset fails several at once, which looks like more
 * evidence than it is.
 */
const EARLY_BAD_MIN = 10;
/**
 * A version can be slow for a while after it starts, so latency alone rolls back only after this part of the duration.
 */
const EARLY_LATENCY_FROM = 0.5;
/** Differences below these fractions of all requests do not count. */
const MARGINS = { errors: 0.001, latency: 0.02, rejected: 0.1, rejectedEarly: 0.5 } as const;
/** Responses within this time are never slow. */
const SLOW_MIN_MS = 25;
/** With this many errors, being no worse than the old version is not enough. */
const FAILING_FROM = 0.05;

interface Finding {
  readonly evidence: number;
  readonly bad: number;
  readonly text: string;
}

export function judge(observation: Observation, durationMs: number): Judgement {
  const { observedMs } = observation;
  const errors = errorFinding(observation);
  const latency = [...latencyFindings(observation), silenceFinding(observation)];
  if (observedMs >= durationMs) return finalJudgement(observation, { errors, latency, durationMs });
  const clear = [
    discounted(errors, observation),
    ...(observedMs >= durationMs * EARLY_LATENCY_FROM ? latency : []),
  ].find(({ bad, evidence }) => evidence >= EVIDENCE.early && bad >= EARLY_BAD_MIN);
  if (clear !== undefined) return { kind: "rollBack", reason: clear.text };
  // A paused canary keeps its share and is no longer judged, so only a drastic rise ends the observation early, and
  // only if no rollback is in sight.
  if ([errors, ...latency].some(({ evidence }) => evidence >= EVIDENCE.doubt)) return { kind: "wait" };
  const { bad, evidence, text } = rejectionFinding(observation, MARGINS.rejectedEarly);
  return evidence >= EVIDENCE.early && bad >= REQUESTS_MIN ? { kind: "pause", reason: text } : { kind: "wait" };
}

function finalJudgement(
  observation: Observation,
  found: { readonly errors: Finding; readonly latency: readonly Finding[]; readonly durationMs: number },
): Judgement {
  const { errors, latency, durationMs } = found;
  const { baseline, canary } = observation;
  const strongest = (first: Finding): Finding => latency.reduce((a, b) => (b.evidence > a.evidence ? b : a), first);
  const [worst, surest] = [strongest(errors), strongest(discounted(errors, observation))];
  if (surest.evidence >= EVIDENCE.final) return { kind: "rollBack", reason: surest.text };
  const rejections = rejectionFinding(observation, MARGINS.rejected);
  if (rejections.evidence >= EVIDENCE.final) return { kind: "pause", reason: rejections.text };
  if (Math.min(canary.requests, baseline.requests) < REQUESTS_MIN) {
    const counts = `${canary.requests} requests in ${printDuration(durationMs)} and the old version ${baseline.requests}`;
    return { kind: "pause", reason: `had too little traffic: it got ${counts}, and each needs ${REQUESTS_MIN}` };
  }
  if (worst.evidence >= EVIDENCE.doubt) return { kind: "pause", reason: `may be worse: it ${worst.text}` };
  const gain = evidenceOf({ better: errorRate(canary), worse: errorRate(baseline) }, MARGINS.errors);
  if (fractionOf(errorRate(canary)) >= FAILING_FROM && gain < EVIDENCE.final)
    return { kind: "pause", reason: `is failing, and so is the old version: it ${errors.text}` };
  return { kind: "promote", reason: `${errors.text}${percentileText({ baseline, canary })}` };
}

/** Bursts of errors in both versions make a rollback need more evidence. A pause needs no more. */
function discounted(errors: Finding, { baseline, canary }: Observation): Finding {
  const burstOf = (traffic: Traffic): number => dispersionOf(errorRate(traffic), traffic.scatter);
  // The canary's own dispersion is doubled, because it has few bursts, and each may be split between two checks.
  return { ...errors, evidence: errors.evidence / Math.min(burstOf(baseline), 2 * burstOf(canary)) };
}

/** Errors can outnumber the requests, if their requests were sent before the observation began. */
function errorRate({ errors, requests }: Traffic): Rate {
  return { bad: errors, total: Math.max(requests, errors) };
}

function errorFinding({ baseline, canary }: Observation): Finding {
  const [worse, better] = [errorRate(canary), errorRate(baseline)];
  return {
    evidence: evidenceOf({ better, worse }, MARGINS.errors),
    bad: worse.bad,
    text: `failed ${rateText(worse, "requests")}, against ${rateText(better, "requests")} for the old version`,
  };
}

/** More 4xx can be intended, or caused by one visitor, so they never roll back. */
function rejectionFinding({ baseline, canary }: Observation, margin: number): Finding {
  const [worse, better] = [rejectionRate(canary), rejectionRate(baseline)];
  return {
    evidence: evidenceOf({ better, worse }, margin),
    bad: worse.bad,
    text: `returned a 4xx status in ${rateText(worse, "responses")}, against ${rateText(better, "responses")} for the old version`,
  };
}

/** A router reads the two counts at slightly different times, so the 4xx responses can outnumber the total. */
function rejectionRate({ rejected: { bad, total } = NO_RATE }: Traffic): Rate {
  return { bad, total: Math.max(total, bad) };
}

/**
 * Compares the canary's responses above each bound with the baseline's above the bound before it. At the same bound,
 * 49 ms against 51 ms would look like a total regression. This way, the canary must take at least twice as long.
 */
function latencyFindings({ baseline, canary }: Observation): readonly Finding[] {
  const findings = LATENCY_BOUNDS_MS.flatMap((boundMs, index) => {
    if (boundMs < SLOW_MIN_MS) return [];
    const worse = slowerThan(canary, index);
    const old = rateText(slowerThan(baseline, index), "responses");
    return {
      evidence: evidenceOf({ better: slowerThan(baseline, index - 1), worse }, MARGINS.latency),
      bad: worse.bad,
      text: `took over ${printDuration(boundMs)} for ${rateText(worse, "responses")}, against ${old} for the old version`,
    };
  });
  // Of equal findings, the one with the highest bound says the most.
  return findings.reverse().sort((a, b) => b.evidence - a.evidence);
}

/** A request that hangs until its client gives up is neither an error nor a slow response. */
function silenceFinding({ baseline, canary }: Observation): Finding {
  const [worse, better] = [unansweredRate(canary), unansweredRate(baseline)];
  return {
    evidence: evidenceOf({ better, worse }, MARGINS.latency),
    bad: worse.bad,
    text: `did not respond to ${rateText(worse, "requests")}, against ${rateText(better, "requests")} for the old version`,
  };
}

function unansweredRate({ latencyCounts, unanswered = 0 }: Traffic): Rate {
  const bad = Math.max(0, unanswered);
  return { bad, total: bad + sum(latencyCounts) };
}

function slowerThan({ latencyCounts }: Traffic, boundIndex: number): Rate {
  return { bad: sum(latencyCounts.slice(boundIndex + 1)), total: sum(latencyCounts) };
}

function rateText(rate: Rate, noun: string): string {
  return `${rate.bad} of ${rate.total} ${noun} (${printPercent(fractionOf(rate))})`;
}

function percentileText({ baseline, canary }: Pick<Observation, "baseline" | "canary">): string {
  const [newMs, oldMs] = [canary, baseline].map(({ latencyCounts }) => latencyQuantileMs(latencyCounts, 0.95));
  if (newMs === undefined || oldMs === undefined) return "";
  return `; 95% of its responses took up to ${printDuration(Math.ceil(newMs))}, against ${printDuration(Math.ceil(oldMs))}`;
}
