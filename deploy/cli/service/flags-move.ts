// The flags of `service create` and `service update` about tasks that are moved from one node to another.

import { SwarmError } from "../../../proto/base/errors.ts";
import { RebalancePolicy } from "../../../proto/gen/specs.ts";
import { wholeNumber } from "../options.ts";
import { SERVICE_POLICIES, VOLUME_POLICY_FLAG, parseVolumePolicy } from "../volume-policy.ts";
import type { Flag } from "./flags.ts";

function policyOf(text: string): RebalancePolicy {
  const [, perMinute] = /^auto=(\d{1,4})$/i.exec(text) ?? [];
  if (perMinute !== undefined) return { automatic: true, movesPerMinute: Number(perMinute) };
  switch (text.toLowerCase()) {
    case "auto":
      return RebalancePolicy.create({ automatic: true });
    case "off":
      return RebalancePolicy.create({ automatic: false });
    default:
      throw new SwarmError(
        "InvalidArgument",
        `invalid --rebalance "${text}": it must be off, auto, or auto=MOVES, so many moves a minute`,
      );
  }
}

export function rebalanceText(policy: RebalancePolicy | undefined): string {
  if (policy?.automatic !== true) return "off";
  return policy.movesPerMinute === undefined ? "auto" : `auto=${policy.movesPerMinute}`;
}

export const MOVE_FLAGS: readonly Flag[] = [
  {
    flag: "--min-available <uint>",
    help: "Tasks that run on while others are moved stop-first (default: all but one batch of an update)",
    set: (spec, value) => ({
      ...spec,
      minAvailable: wholeNumber(value, { flag: "--min-available", min: 0, max: 1_000_000 }),
    }),
  },
  {
    flag: "--rebalance <string>",
    help: 'Move tasks to nodes that have fewer without being asked ("off", "auto", "auto=MOVES" a minute) (default "off")',
    set: (spec, value) => ({ ...spec, rebalance: policyOf(value) }),
  },
  {
    flag: VOLUME_POLICY_FLAG,
    help: `What a task does when the node with its volume is unavailable ("wait", "empty", or "default" for the cluster's setting)`,
    choices: SERVICE_POLICIES,
    set: (spec, value) => ({ ...spec, onVolumeUnavailable: parseVolumePolicy(value, SERVICE_POLICIES) }),
  },
];
