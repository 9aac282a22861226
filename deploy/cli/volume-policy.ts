// Parses --on-volume-unavailable for services and the cluster, and checks that the daemon supports it.

import { parseWord } from "../../proto/fields/text-forms.ts";
import type { ServiceSpec, VolumePolicy } from "../../proto/gen/specs.ts";
import { VOLUME_POLICY } from "../../proto/model/features.ts";
import { VOLUME_POLICIES, setsVolumePolicy } from "../../proto/model/volume/policy.ts";
import type { Context } from "./context.ts";
import { requireFeature } from "../client/compatibility.ts";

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

/** An older daemon drops the setting without an error. Throws FailedPrecondition if one of the specs has it and the daemon is too old. */
export async function checkVolumePolicyKnown(
  context: Context,
  specs: readonly (Pick<ServiceSpec, "onVolumeUnavailable"> | undefined)[],
): Promise<void> {
  if (specs.some(setsVolumePolicy)) await requireFeature(context, VOLUME_POLICY);
}
