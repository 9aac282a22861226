// The canary flags of `tsswarm service update`.

import { SwarmError } from "../../../proto/base/errors.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { UpdateServiceRequest } from "../../../proto/gen/control.ts";
import { TRAFFIC_CANARIES } from "../../../proto/model/routes/features.ts";
import type { Context } from "../context.ts";
import { requireFeature } from "../../client/compatibility.ts";
import { parseIntegerFlag } from "../options.ts";
import type { FlagValues } from "./flags/types.ts";

export type CanaryRequest = Pick<UpdateServiceRequest, "canary" | "trafficCanary">;

/** Throws if a flag is invalid, or if the daemon would drop it and update all tasks. */
export async function requestedCanary(context: Context, given: FlagValues): Promise<CanaryRequest> {
  const { canary, canaryDuration, canaryTraffic } = given;
  const tasks = typeof canary === "string" ? { canary: parseCanary(canary) } : {};
  if (typeof canaryTraffic !== "string") {
    if (canaryDuration === undefined) return tasks;
    throw new SwarmError("InvalidArgument", "--canary-duration needs --canary-traffic, such as --canary-traffic 5%");
  }
  const trafficCanary = {
    share: parseShare(canaryTraffic),
    durationMs: typeof canaryDuration === "string" ? parseDuration(canaryDuration) : undefined,
  };
  await requireFeature(context, TRAFFIC_CANARIES);
  return { ...tasks, trafficCanary };
}

export function parseCanary(text: string): number {
  return parseIntegerFlag(text, { flag: "--canary", min: 1, max: 100_000 });
}

/** The percent sign is required, because "0.5" could mean half or half a percent. */
function parseShare(text: string): number {
  if (/^\d+(\.\d+)?%$/.test(text)) return Number.parseFloat(text) / 100;
  throw new SwarmError("InvalidArgument", `invalid --canary-traffic "${text}": it must be a percentage, such as 5%`);
}
