// Resolves a container's health check field by field: the service's settings, then the image's, then the defaults.

import { NS_PER_MS } from "../../../proto/base/units.ts";
import { type HealthConfig } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";

/** A health check in an image config. Durations are in nanoseconds. Absent, null and 0 all mean the default. */
export interface ImageHealthcheck {
  /** ["NONE"], ["CMD", word ...] or ["CMD-SHELL", line]. */
  readonly Test?: readonly string[] | null | undefined;
  readonly Interval?: number | undefined;
  readonly Timeout?: number | undefined;
  readonly StartPeriod?: number | undefined;
  readonly StartInterval?: number | undefined;
  readonly Retries?: number | undefined;
}

export interface HealthCheck {
  /** The command, which runs in the container like the main process. */
  readonly args: readonly string[];
  /** From the end of one check to the start of the next. */
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Consecutive failures that make the container unhealthy. */
  readonly retries: number;
  /**
   * Failures do not count for this long after the start, or until the first success. Never shorter than the interval
   * (see `healthCheckOf`).
   */
  readonly startPeriodMs: number;
  /** Replaces the interval during the start period. */
  readonly startIntervalMs: number;
}

/**
 * Returns undefined if there is no check. Docker runs the first check after one interval. Here that interval is part of
 * the start period, so a container that is ready early becomes healthy early, and failures count no sooner than in
 * Docker.
 */
export function healthCheckOf(
  config: { readonly Healthcheck?: ImageHealthcheck | null | undefined; readonly Shell?: unknown } | undefined,
  spec: HealthConfig | undefined,
): HealthCheck | undefined {
  const image = config?.Healthcheck;
  const test = spec !== undefined && spec.test.length > 0 ? spec.test : (image?.Test ?? []);
  const args = commandOf(test, shellOf(config?.Shell));
  if (args === undefined) return undefined;
  const intervalMs = first(spec?.intervalMs, inMs(image?.Interval)) ?? DEFAULTS.healthIntervalMs;
  const startPeriodMs = first(spec?.startPeriodMs, inMs(image?.StartPeriod)) ?? 0;
  const startIntervalMs = first(spec?.startIntervalMs, inMs(image?.StartInterval));
  return {
    args,
    intervalMs,
    timeoutMs: first(spec?.timeoutMs, inMs(image?.Timeout)) ?? DEFAULTS.healthTimeoutMs,
    retries: first(spec?.retries, image?.Retries) ?? DEFAULTS.healthRetries,
    startPeriodMs: Math.max(startPeriodMs, intervalMs),
    startIntervalMs:
      startPeriodMs > 0 && startIntervalMs !== undefined
        ? startIntervalMs
        : Math.min(startIntervalMs ?? DEFAULTS.healthStartIntervalMs, intervalMs),
  };
}

const SHELL: readonly string[] = ["/bin/sh", "-c"];

/** The image's SHELL setting, which has not been validated and can have any type. */
function shellOf(found: unknown): readonly string[] {
  return Array.isArray(found) && found.length > 0 && found.every((word) => typeof word === "string") ? found : SHELL;
}

function commandOf(test: readonly string[], shell: readonly string[]): readonly string[] | undefined {
  const [kind, ...words] = test;
  if (words.length === 0) return undefined;
  if (kind === "CMD") return words;
  return kind === "CMD-SHELL" ? [...shell, words.join(" ")] : undefined;
}

/** The first positive value. */
function first(...values: readonly (number | undefined)[]): number | undefined {
  return values.find((value) => value !== undefined && value > 0);
}

/** Rounds to milliseconds. A positive duration becomes at least 1. */
function inMs(ns: number | undefined): number | undefined {
  return ns === undefined || ns <= 0 ? undefined : Math.max(1, Math.round(ns / NS_PER_MS));
}
