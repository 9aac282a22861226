// The messages of a traffic canary that the orchestrator writes and that other code recognizes.

import { printDuration } from "../../base/units.ts";
import type { TrafficCanary, UpdateStatus } from "../../gen/objects.ts";

/** Starts the reason for a pause or rollback. The rest has only numbers and the service's name, so viewers see it. */
export const BECAUSE_CANARY = "because its canary";

/** "5%", "0.12%" */
export function printPercent(fraction: number): string {
  return `${Number((fraction * 100).toPrecision(3))}%`;
}

export const CANARY_IN_PROGRESS = "update in progress: its canary gets";

export function canaryProgressText({ durationMs, share }: TrafficCanary): string {
  return `${CANARY_IN_PROGRESS} ${printPercent(share)} of requests for ${printDuration(durationMs)}`;
}

/** What the traffic canary of the latest update is doing, or how it ended and why. Empty if there was none. */
export function canarySummary(status: UpdateStatus | undefined): string {
  if (status?.trafficCanary === undefined) return "";
  const { verdict } = status.trafficCanary;
  if (verdict !== "") return `the canary was ${verdict}`;
  return status.reason === "" ? status.message : status.reason;
}
