// Parses --on-volume-unavailable for services and the cluster.

import { parseWord } from "../../proto/fields/text-forms.ts";
import type { VolumePolicy } from "../../proto/gen/specs.ts";
import { VOLUME_POLICIES } from "../../proto/model/volume/policy.ts";

type PolicyName = keyof typeof VOLUME_POLICIES;

export const VOLUME_POLICY_FLAG = "--on-volume-unavailable <string>";
export const CLUSTER_POLICIES: readonly PolicyName[] = ["wait", "empty"];

/** Throws InvalidArgument for a value that is not in `choices`. */
export function parseVolumePolicy(text: string, choices: readonly PolicyName[]): VolumePolicy {
  return parseWord(
    text,
    "--on-volume-unavailable",
    Object.fromEntries(choices.map((name) => [name, VOLUME_POLICIES[name]])),
  );
}
