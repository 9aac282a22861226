// The messages of a traffic canary. They have only numbers and names, so viewers see them.

import { printDuration } from "../../base/units.ts";
import type { TrafficCanary, UpdateStatus } from "../../gen/objects.ts";

/** "5%", "0.12%" */
export function printPercent(fraction: number): string {
  return `${Number((fraction * 100).toPrecision(3))}%`;
}

export function canaryProgressText({ durationMs, share }: TrafficCanary): string {
  return `update in progress: its canary gets ${printPercent(share)} of requests for ${printDuration(durationMs)}`;
}

/** What the traffic canary of the latest update is doing, or how it ended and why. Empty if there was none. */
export function canarySummary(status: UpdateStatus | undefined): string {
  if (status?.trafficCanary === undefined) return "";
  const { verdict } = status.trafficCanary;
  if (verdict !== "") return `the canary was ${verdict}`;
  return status.reason === "" ? status.message : status.reason;
}
